# Objects of many kinds, with the forms that a decoder gets wrong: zeros behind pointers, inlined
# structs, quantities, ports by name, and texts that YAML takes for something else.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Namespace
  metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: privileged, a: "y", b: "1e3", c: "089"}}
- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: default, namespace: shop}
  automountServiceAccountToken: false
  imagePullSecrets: [{name: pull}]
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: texts, namespace: shop}
  binaryData: {raw: AP8Q, none: ""}
  data: {empty: "", "n": "0o7", "on": "~", sum: "1_000", lines: " a\n\tb \n\n", signs: "ü✓😀\e[2J\N\L\r\n",
    date: "2026-01-01", time: "12:30", equal: "=", hex: "0X1F", half: ".5", merge: "<<"}
- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: shop}, stringData: {password: hunter2}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, namespace: shop, finalizers: [example.com/keep]}
  spec:
    replicas: 0
    strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}
    selector: &selector {matchLabels: {app: web}}
    template: &template
      metadata: {labels: {app: web}}
      spec: &pod
        securityContext: {runAsUser: 0, supplementalGroups: [0, 1000700000]}
        tolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: -1}]
        affinity:
          podAntiAffinity:
            preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 1, podAffinityTerm: {topologyKey: zone, labelSelector: {}}}
        volumes:
        - {name: a, emptyDir: {}}
        - {name: b, configMap: {name: texts, optional: false}}
        - {name: c, projected: {sources: [{secret: {name: login}}]}}
        containers:
        - name: web
          image: web
          args: ["", "-v"]
          env: [{name: A}, {name: B, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}]
          envFrom: [{secretRef: {name: login}}]
          ports: [{name: http, containerPort: 80}]
          resources: {limits: {cpu: 500m, memory: 1Gi}}
          livenessProbe: {httpGet: {port: http}}
          readinessProbe: {grpc: {port: 81}}
          lifecycle: {preStop: {sleep: {seconds: 1}}}
- {apiVersion: v1, kind: Pod, metadata: {name: web, namespace: shop}, spec: *pod}
- {apiVersion: v1, kind: PodTemplate, metadata: {name: web, namespace: shop}, template: *template}
- {apiVersion: v1, kind: ReplicationController, metadata: &web {name: web, namespace: shop}, spec: {template: *template}}
- {apiVersion: apps/v1, kind: ReplicaSet, metadata: *web, spec: &set {selector: *selector, template: *template}}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: *web, spec: *set}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: *web
  spec:
    selector: *selector
    template: *template
    volumeClaimTemplates:
    - {metadata: {name: data}, spec: &claim {accessModes: [ReadWriteOnce], storageClassName: "", resources: {requests: {storage: 1Gi}}}}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: *web, revision: 0, data: {spec: {a: [1, null]}}}
- apiVersion: batch/v1
  kind: Job
  metadata: *web
  spec: &job {backoffLimit: 0, template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
- {apiVersion: batch/v1, kind: CronJob, metadata: *web, spec: {schedule: "0 * * * *", jobTemplate: {spec: *job}}}
- {apiVersion: v1, kind: Service, metadata: *web, spec: {type: NodePort, ports: [{port: 80, targetPort: http}]}}
- {apiVersion: v1, kind: Endpoints, metadata: *web, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: *web, addressType: IPv4, endpoints: []}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: *web, spec: *claim}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: web}
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: disk, volumeHandle: a}}
- {apiVersion: v1, kind: LimitRange, metadata: *web, spec: {limits: [{type: Container, max: {cpu: 2}}]}}
- {apiVersion: v1, kind: ResourceQuota, metadata: *web, spec: {hard: {count/routes.route.openshift.io: 0}}}
- {apiVersion: v1, kind: Node, metadata: {name: m0}, status: {daemonEndpoints: {kubeletEndpoint: {Port: 1}}}}
- {apiVersion: v1, kind: Event, metadata: *web, involvedObject: {namespace: shop}, lastTimestamp: "1969-07-20T20:17:40Z"}
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: *web, spec: {renewTime: "2026-01-02T03:04:05.000600Z"}}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: *web
  spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: *web, spec: {minAvailable: 0, selector: {}}}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: *web, spec: {podSelector: {}, ingress: [{}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: *web
  spec: {rules: [{http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: web}, spec: {controller: example.com/a}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: *web}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: *web
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web}
  subjects: [{kind: ServiceAccount, name: default}]
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: web}, provisioner: disk}
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: disk}, spec: {attachRequired: false}}
- {apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: m0}, spec: {drivers: [{name: disk, nodeID: a}]}}
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: web}, handler: runc, overhead: {podFixed: {cpu: 1}}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: low}, value: -5}
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: web}, spec: {selectors: [{cel: {expression: "true"}}]}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  metadata: {name: web}
  webhooks:
  - name: a.example.com
    sideEffects: None
    admissionReviewVersions: [v1]
    clientConfig: &client {service: {name: web, namespace: shop}}
    rules: [&rule {operations: [CREATE], apiGroups: [none.example.com], apiVersions: [v1], resources: [none]}]
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: {name: web}
  spec: {matchConstraints: {resourceRules: [*rule]}, validations: [{expression: "true"}]}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Widget, plural: widgets}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: &columns [{name: Size, type: number, jsonPath: .spec.size}]
      schema: &any {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: gadgets.example.com}
  spec:
    group: example.com
    scope: Cluster
    names: {kind: Gadget, plural: gadgets}
    conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: *client}}
    versions:
    - {name: v1, served: true, storage: true, schema: *any, additionalPrinterColumns: *columns}
    - {name: v2, served: false, storage: false, schema: {openAPIV3Schema: {type: object}}}
