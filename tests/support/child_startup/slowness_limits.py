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
    "etcdtui.model.cluster.measurements.delays": ("LONG_WAIT_SECONDS",),
    "etcdtui.model.cluster.measurements.symptoms": ("MAX_SUPPORTED_QUORUM_READ_SECONDS",),
    "etcdtui.model.cluster.measurements.harm": (
        "NOTABLE_WAIT_SECONDS",
        "NOTABLE_EPISODE_SECONDS",
        "STALL_SECONDS",
        "MIN_NOTABLE_EPISODES",
        "MIN_BRIEF_EPISODES",
        "MIN_DELAYED_SECONDS",
        "MIN_SEVERE_STALLS",
        "MIN_SEVERE_SECONDS",
        "ELEVATED_MEAN_REQUEST_SECONDS",
        "SLOW_MEAN_REQUEST_SECONDS",
        "SLOW_RESPONSE_SECONDS",
        "FSYNC_STALL_SECONDS",
    ),
    "etcdtui.model.diagnosis.slowness.resource_rules": ("HIGH_CPU_WAIT_RATIO", "HIGH_STEAL_FRACTION"),
}
