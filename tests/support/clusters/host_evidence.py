"""Evidence from a host on which every reversible cause of a failure is ruled out."""

from etcdtui.model.cluster.host_evidence import DataMounts, HostEvidence

SOUND_HOST_EVIDENCE = HostEvidence(
    failed_units=(),
    runtime_unit="crio",
    runtime_state="active",
    kernel_messages=(),
    kubelet_errors=(),
    uptime=9 * 86400.0,
    mounts=DataMounts("/var", "xfs"),
    addresses=("127.0.0.1", *(f"192.168.50.{number}" for number in range(10, 15))),  # of any test member
    manifest_age=9 * 86400.0,
    is_manifest_edited=False,
)
