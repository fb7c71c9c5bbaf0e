"""Reports the status of a running OpenShift script, and warns if a container is unusually slow to stop.

cluster-restore.sh, quorum-restore.sh and disable-etcd.sh wait indefinitely. The warning names the running
container, its crictl line, and what the user can do.
"""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.openshift import releases
from etcdtui.openshift.containers import list_foreign_pods
from etcdtui.procedures.engine.procedure import JobStatus, StepContext, Watch
from etcdtui.procedures.restore.decision import Master, RestoreTargets
from etcdtui.procedures.restore.foreign_pods import name_pods
from etcdtui.procedures.restore.host_state import in_crictl, state_of
from etcdtui.procedures.restore.script_output import ScriptProgress, advise_undo, heard
from etcdtui.procedures.restore.steps.stop_hosts import WAYS_OUT, usual
from etcdtui.text import age

SILENT = 120.0  # Longer silence is unusual, unless the script is waiting for a container.


def watch(
    decided: RestoreTargets, master: Master | None = None, script: str = releases.RESTORE, back: str = ""
) -> Watch:
    """Return a function that reports the status of ``script`` on a host, by default the recovery host."""
    told_of = _Watched(decided, master or decided.recovery, script, back or advise_undo())

    def look(world: StepContext, output: str, quiet: float) -> JobStatus:
        progress = heard(output)
        if progress.waiting:
            return _waiting(told_of, world, progress, quiet)
        if quiet < SILENT:
            return JobStatus(progress.sentence)
        alarm = (
            f"{script} on {told_of.master.host} has printed nothing for {age(quiet)}. {progress.sentence} "
            "Keep waiting, check the host with “ps -ef” and “df -h”, or cancel, which stops the script "
            f"halfway. {told_of.back}"
        )
        return JobStatus(f"{progress.sentence} Nothing new for {age(quiet)}.", alarm, "silence")

    return look


@dataclass(frozen=True, slots=True)
class _Watched:
    decided: RestoreTargets
    master: Master
    script: str
    back: str


def _waiting(watched: _Watched, world: StepContext, progress: ScriptProgress, quiet: float) -> JobStatus:
    name, host = progress.waiting, watched.master.host
    # It prints a dot each second, unless crictl hangs.
    waited = max(float(progress.seconds), quiet)
    rule = usual(name)
    since = f"It has waited {age(waited)} for the container {name} to stop (usually up to {age(rule)})."
    if waited <= rule:
        return JobStatus(since)
    state = state_of(watched.decided, watched.master, world)
    foreign_pods = list_foreign_pods(state.containers, (name,))
    if foreign_pods and name not in state.running:
        cause = (
            "The control plane's container has stopped, but one with the same name is running in "
            f"{name_pods(foreign_pods)}."
        )
        alarm = (
            f"{watched.script} on {host} waits indefinitely for every container named {name}. {cause} "
            "Move that workload to another node. If the API is down, stop its container on the host "
            "yourself, and repeat that if the kubelet restarts it too quickly."
        )
        return JobStatus(f"{since} {cause}", alarm, f"foreign {name}")
    if not state.runtime:
        seen = "crictl is not responding there"
    elif name in state.running:
        seen = f"it is still running{in_crictl(state, (name,))}"
    else:
        seen = "crictl no longer lists it"
    back = [path for path in state.manifests if path.endswith(f"/{_pod(name)}-pod.yaml")]
    again = f" {back[0]} is back, so the kubelet keeps starting it. Move that file away." if back else ""
    alarm = (
        f"{watched.script} on {host} has waited {age(waited)} for the container {name} to stop (usually "
        f"up to {age(rule)}): {seen}.{again} {WAYS_OUT.format(host=host)}"
    )
    return JobStatus(f"{since} {seen[0].upper()}{seen[1:]}.", alarm, name)


def _pod(container: str) -> str:
    return "etcd" if container.startswith("etcd") else container
