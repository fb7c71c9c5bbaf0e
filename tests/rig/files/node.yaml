# Files of every node, by path. Those that begin with #! are executable.
/etc/systemd/system/rig.target: |
  [Unit]
  Wants=basic.target dbus.service ssh.service systemd-user-sessions.service kubelet.service
/etc/systemd/system.conf: |
  [Manager]
  DefaultEnvironment=GOGC=400
/etc/systemd/system/containerd.service: |
  [Service]
  Type=notify
  ExecStart=/usr/bin/containerd
  ExecStartPost=/bin/sh -c 'rm @NO_IMAGE_MARKER@ 2>/dev/null || ctr -n k8s.io images import /opt/image/image.tar'
  TimeoutStartSec=600
  Delegate=yes
  KillMode=process
/etc/systemd/system/kubelet.service: |
  [Unit]
  Wants=containerd.service
  After=containerd.service
  [Service]
  ExecStart=/opt/kubernetes/bin/kubelet --config=/etc/kubernetes/kubelet.conf \
    --kubeconfig=/etc/kubernetes/pki/kubelet.kubeconfig --node-ip=@ADDRESS@
  Restart=always
  RestartSec=2
/etc/containerd/config.toml: |
  version = 2
  disabled_plugins = ["io.containerd.snapshotter.v1.aufs"]
  [plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "@ETCD_IMAGE@"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors.localhost]
  endpoint = ["http://@REGISTRY@"]
/etc/cni/net.d/pods.conf: |
  {"cniVersion": "0.4.0", "name": "pods", "type": "ptp",
   "ipam": {"type": "host-local", "subnet": "198.51.100.0/24"}}
/etc/kubernetes/kubelet.conf: |
  apiVersion: kubelet.config.k8s.io/v1beta1
  kind: KubeletConfiguration
  staticPodPath: /etc/kubernetes/manifests
  syncFrequency: 15s
  authentication: {x509: {clientCAFile: /etc/kubernetes/pki/ca.crt}}
  cgroupDriver: cgroupfs
  cgroupsPerQOS: false
  enforceNodeAllocatable: []
  protectKernelDefaults: true
  failSwapOn: false
  makeIPTablesUtilChains: false
  oomScoreAdj: 0
  maxOpenFiles: 4096
  imageGCHighThresholdPercent: 100
  evictionHard: {memory.available: 1Mi}
  # Tests end etcd again and again: by default each restart would wait twice as long.
  featureGates: {KubeletCrashLoopBackOffMax: true}
  crashLoopBackOff: {maxContainerRestartPeriod: 10s}
/etc/resolv.conf: ""
/etc/machine-id: ""
/etc/hostname: "@NODE@\n"
/etc/hosts: |
  127.0.0.1 localhost
  @ADDRESS@ @NODE@
/etc/sudoers.d/rig: |
  core,second ALL=(ALL) NOPASSWD: ALL
/etc/ssh/sshd_config.d/rig.conf: |
  HostKey /etc/ssh/host_key
  AuthorizedKeysFile /etc/ssh/authorized_keys
/usr/bin/oc: |
  #!/bin/sh
  for word; do
    shift
    case ${word#--raw=} in
      /readyz) word="${word%/readyz}@READYZ@" ;;
      /readyz[?]*) word="${word%%/readyz*}@READYZ@&${word#*[?]}" ;;
    esac
    set -- "$@" "$word"
  done
  exec /opt/openshift/bin/oc "$@"
/usr/local/bin/curl: |
  #!/bin/dash
  for word; do
    shift
    case $word in
      *:6443/readyz) word="${word%/readyz}@READYZ@" ;;
      *:6443/readyz[?]*) word="${word%%/readyz*}@READYZ@&${word#*[?]}" ;;
    esac
    set -- "$@" "$word"
  done
  exec /usr/bin/curl "$@"
/usr/bin/crictl: |
  #!/bin/sh
  exec python3 -ES /opt/crictl "$@"
