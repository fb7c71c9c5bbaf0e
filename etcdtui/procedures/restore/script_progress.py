"""Reports the status of a running OpenShift script, and warns if a container is unusually slow to stop.

cluster-restore.sh and quorum-restore.sh wait indefinitely. The warning names the running container, its
crictl line, and what the user can do.
"""

from etcdtui.advice_text import Advice, ShellCommand, fill_template
from etcdtui.openshift import releases
from etcdtui.openshift.containers import list_foreign_pods
from etcdtui.procedures.engine.procedure import JobStatus, JobWatch, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.script_output import ScriptProgress, advise_undo, parse_script_progress
from etcdtui.procedures.restore.surveying.foreign_pods import describe_pods
from etcdtui.procedures.restore.surveying.host_state import format_crictl_lines, read_restore_host_state
from etcdtui.text import format_duration

MAX_SILENCE_SECONDS = 120.0  # Longer silence is unusual, unless the script is waiting for a container.
USUAL_STOP_SECONDS_BY_CONTAINER = {"etcd": 40.0, "etcdctl": 40.0, "kube-apiserver": 150.0}
"""The usual seconds until a container has stopped. etcd took about 30 on a busy host."""
DEFAULT_USUAL_STOP_SECONDS = 40.0
SLOW_STOP_ADVICE = Advice(
    "Keep waiting, or read the container's log on {host}:",
    ShellCommand("sudo crictl logs ID"),
    "Or stop it there, which loses no data:",
    ShellCommand("sudo crictl stop ID"),
)


def get_usual_stop_seconds(container: str) -> float:
    """Return how many seconds a container usually takes to stop."""
    return USUAL_STOP_SECONDS_BY_CONTAINER.get(container, DEFAULT_USUAL_STOP_SECONDS)


def make_script_watcher(decision: RestoreTargets, script: str = releases.RESTORE_SCRIPT_NAME) -> JobWatch:
    """Return a function that reports the status of ``script`` on the recovery host."""
    undo_advice = advise_undo(decision)

    def poll_status(context: StepContext, output: str, silent_seconds: float) -> JobStatus:
        progress = parse_script_progress(output)
        if progress.waiting_for:
            return _report_container_wait(decision, script, context, progress, silent_seconds)
        if silent_seconds < MAX_SILENCE_SECONDS:
            return JobStatus(progress.message)
        alarm = (
            f"{script} on {decision.recovery.host} has printed nothing for "
            f"{format_duration(silent_seconds)}. {progress.message} "
            "Keep waiting, check the host's processes and disks, or cancel, which stops the script "
            f"halfway. {undo_advice}"
        )
        return JobStatus(
            f"{progress.message} Nothing new for {format_duration(silent_seconds)}.", alarm, "silence"
        )

    return poll_status


def _report_container_wait(
    decision: RestoreTargets,
    script: str,
    context: StepContext,
    progress: ScriptProgress,
    silent_seconds: float,
) -> JobStatus:
    """Report how long the script has waited for a container. If that is unusually long, say why."""
    container, host = progress.waiting_for, decision.recovery.host
    # The script prints a dot each second, unless crictl hangs.
    waited_seconds = max(float(progress.waited_seconds), silent_seconds)
    usual_seconds = get_usual_stop_seconds(container)
    status_text = (
        f"It has waited {format_duration(waited_seconds)} for the container {container} to stop "
        f"(usually up to {format_duration(usual_seconds)})."
    )
    if waited_seconds <= usual_seconds:
        return JobStatus(status_text)
    state = read_restore_host_state(decision, decision.recovery, context)
    foreign_pods = list_foreign_pods(state.containers, (container,))
    if foreign_pods and container not in state.running_containers:
        cause = (
            "The control plane's container has stopped, but one with the same name is running in "
            f"{describe_pods(foreign_pods)}."
        )
        alarm = (
            f"{script} on {host} waits indefinitely for every container named {container}. {cause} "
            "Move that workload to another node. If the API is down, stop its container on the host "
            "yourself, and repeat that if the kubelet restarts it too quickly."
        )
        return JobStatus(f"{status_text} {cause}", alarm, f"foreign {container}")
    if not state.runtime_responded:
        container_status = "crictl is not responding there"
    elif container in state.running_containers:
        container_status = f"it is still running{format_crictl_lines(state, (container,))}"
    else:
        container_status = "crictl no longer lists it"
    restored_manifests = [
        path for path in state.manifests if path.endswith(f"/{_get_pod_of_container(container)}-pod.yaml")
    ]
    manifest_advice = (
        f" {restored_manifests[0]} is back, so the kubelet keeps starting it. Move that file away."
        if restored_manifests
        else ""
    )
    alarm = Advice(
        f"{script} on {host} has waited {format_duration(waited_seconds)} for the container "
        f"{container} to stop (usually up to {format_duration(usual_seconds)}): "
        f"{container_status}.{manifest_advice}",
        fill_template(SLOW_STOP_ADVICE, host=host),
    )
    return JobStatus(f"{status_text} {container_status[0].upper()}{container_status[1:]}.", alarm, container)


def _get_pod_of_container(container: str) -> str:
    return "etcd" if container.startswith("etcd") else container
