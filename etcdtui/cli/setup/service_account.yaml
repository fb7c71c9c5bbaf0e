# Debug pods are privileged. Do not allow anybody else to create pods here.
apiVersion: v1
kind: Namespace
metadata:
  name: etcdtui
  annotations:
    openshift.io/node-selector: ""
  labels:
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
    security.openshift.io/scc.podSecurityLabelSync: "false"
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: backup, namespace: etcdtui}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: etcdtui-backup}
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list]
- apiGroups: [config.openshift.io]
  resources: [clusteroperators, clusterversions, infrastructures]
  verbs: [get, list]
- apiGroups: [operator.openshift.io]
  resources: [etcds]
  verbs: [get]
- apiGroups: [machineconfiguration.openshift.io]
  resources: [machineconfigpools]
  verbs: [list]
- apiGroups: [machine.openshift.io]
  resources: [machines, controlplanemachinesets]
  verbs: [list]
- apiGroups: [security.openshift.io]
  resources: [securitycontextconstraints]
  resourceNames: [privileged]
  verbs: [use]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: etcdtui-backup}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole,
  name: etcdtui-backup}
subjects: [{kind: ServiceAccount, name: backup, namespace: etcdtui}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: etcdtui-backup, namespace: openshift-etcd}
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list]
- apiGroups: [""]
  resources: [pods/exec]
  verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: etcdtui-backup, namespace: openshift-etcd}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role,
  name: etcdtui-backup}
subjects: [{kind: ServiceAccount, name: backup, namespace: etcdtui}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: etcdtui-backup, namespace: etcdtui}
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, create, delete]
- apiGroups: [""]
  resources: [pods/exec]
  verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: etcdtui-backup, namespace: etcdtui}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role,
  name: etcdtui-backup}
subjects: [{kind: ServiceAccount, name: backup, namespace: etcdtui}]
