"""Describes the exit of a container, and recognises those of etcd that belong to a change of members."""

from etcdtui.model.cluster.probes.probe import ContainerInfo, HostInspection, StartupPhase

_USUAL_EXIT_BY_SIGNATURE = {
    "removed": "for a member that was removed",
    "archived": "after it has put a former member's data aside",
    "cluster-id": "until the operator has written revision.json",
    "unlisted": "until the operator adds its member",  # it gives up after 135 s
}


def explain_usual_exit(container: ContainerInfo) -> str:
    """Return when such an exit is usual on a node that joins or leaves the cluster, or "" if it never is."""
    if container.reason == "OOMKilled":
        return ""
    faults = {entry.name for entry in container.signatures if entry.ended_run or entry.site}
    if faults - _USUAL_EXIT_BY_SIGNATURE.keys():
        return ""
    names = {entry.name for entry in container.signatures}
    if container.startup is not StartupPhase.FETCHING_MEMBERS:
        names.discard("unlisted")  # it was added afterwards
    return next((text for name, text in _USUAL_EXIT_BY_SIGNATURE.items() if name in names), "")


def describe_exit(container: ContainerInfo) -> str:
    """Return the rest of a sentence about the container. Its log lines were sanitized when they were read."""
    code = "" if container.exit_code is None else f" with code {container.exit_code}"
    memory = " (out of memory)" if container.reason == "OOMKilled" else ""
    line = f": “{container.exit_message}”" if container.last_lines else ", and its log was not read"
    return f"exited{code}{memory}{line}."


def is_failed_run(container: ContainerInfo) -> bool:
    """Return whether the container has ended by itself or for lack of memory, and was not just stopped."""
    return container.state == "exited" and (not container.was_killed or container.reason == "OOMKilled")


def list_failed_runs(host: HostInspection | None) -> list[ContainerInfo]:
    """List the failed runs of the manifest that the host has now, newest first."""
    if host is None or host.manifest_placed_at is None:
        return []
    placed_at = host.manifest_placed_at
    return [run for run in host.containers if is_failed_run(run) and (run.started or 0.0) >= placed_at]


def has_crashed(host: HostInspection | None) -> bool:
    """Return whether the latest run of that manifest has failed, and not as is usual for a join."""
    runs = list_failed_runs(host)
    return host is not None and host.latest_container in runs and not explain_usual_exit(runs[0])
