apiVersion: v1
kind: Secret
metadata:
  name: master-3-bmc-secret
  namespace: openshift-machine-api
stringData:
  username: admin
  password: s3cret-pw
---
apiVersion: metal3.io/v1alpha1
kind: BareMetalHost
metadata:
  name: master-3
  namespace: openshift-machine-api
spec:
  online: true
  bmc:
    address: redfish://192.0.2.9/redfish/v1/Systems/1
    credentialsName: master-3-bmc-secret
  bootMACAddress: 52:54:00:12:34:56
  rootDeviceHints:
    wwn: 0x5000c500a0d1
