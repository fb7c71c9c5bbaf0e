"""The limits beyond which etcdtui calls a member slow, by the module that defines them.

Timeouts are not among them: a member that does not answer at all is noticed as soon as anywhere else.
"""

LIMITS = {
    "etcdtui.model.cluster.measurements.latency": (
        "SLOW_FLUSH",
        "FSYNC_ALERT",
        "COMMIT_ALERT",
        "RTT_ADVICE",
        "RTT_ALERT",
    ),
    "etcdtui.model.cluster.member_state": ("SLOW_READ",),
    "etcdtui.model.cluster.measurements.slowness": ("MILD_FLUSH", "READS_ALERT", "WRITES_ALERT"),
    "etcdtui.model.diagnosis.bottlenecks": ("LATE", "WAITING", "STALL", "STOLEN"),
}
