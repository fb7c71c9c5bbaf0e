"""Evidence from a host on which every reversible cause of a failure is ruled out."""

from etcdtui.model.cluster.probes.host_evidence import DataMounts, HostEvidence

SOUND_HOST_EVIDENCE = HostEvidence(
    failed_units=(),
    runtime_unit="crio",
    runtime_state="active",
    kernel_messages=(),
    kubelet_errors=(),
    uptime=9 * 86400.0,
    mounts=DataMounts("/var", "xfs"),
    # Those of all members in the tests of the model and of the dashboard.
    addresses=(*(f"192.168.50.{n}" for n in range(10, 15)), *(f"10.0.0.{n}" for n in range(1, 6))),
    manifest_age=9 * 86400.0,
    is_manifest_edited=False,
)
