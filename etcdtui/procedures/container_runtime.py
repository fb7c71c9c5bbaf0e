"""What to do when a host's container runtime has not listed its containers."""

from etcdtui.advice_text import Advice, ShellCommand

LATE_RUNTIME_ADVICE = Advice(
    "A busy host answers late, so try again in a minute. If it stays that way, restart CRI-O there, "
    "which leaves its containers running:",
    ShellCommand("sudo systemctl restart crio"),
)


def advise_on_runtime(host: str, *, is_late: bool) -> Advice:
    if is_late:
        return Advice(f"The container runtime on {host} has not answered in time.", LATE_RUNTIME_ADVICE)
    return Advice(
        f"crictl on {host} is not responding. Start CRI-O there:", ShellCommand("sudo systemctl start crio")
    )
