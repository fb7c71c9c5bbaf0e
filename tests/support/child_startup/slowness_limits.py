"""The limits beyond which etcdtui calls a member slow, by the module that defines them.

Timeouts are not among them: a member that does not answer at all is noticed as soon as anywhere else.
"""

LIMITS = {
    "etcdtui.model.cluster.measurements.latency": (
        "SLOW_FSYNC_SECONDS",
        "FSYNC_ALERT_SECONDS",
        "COMMIT_ALERT_SECONDS",
        "RTT_RECOMMENDED_SECONDS",
        "RTT_ALERT_SECONDS",
    ),
    "etcdtui.model.cluster.member_state": ("SLOW_READ_SECONDS",),
    "etcdtui.model.cluster.measurements.slowness": (
        "ELEVATED_FSYNC_SECONDS",
        "READ_ALERT_SECONDS",
        "WRITE_ALERT_SECONDS",
    ),
    "etcdtui.model.diagnosis.bottlenecks": (
        "SLOW_RESPONSE_SECONDS",
        "HIGH_CPU_WAIT_RATIO",
        "FSYNC_STALL_SECONDS",
        "HIGH_STEAL_FRACTION",
    ),
}
