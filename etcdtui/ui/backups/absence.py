"""Says that there is no backup, or that this is not known."""

from __future__ import annotations

from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import join_with_and, sanitize


def describe_missing_backups(view: ClusterView) -> str:
    """Return the sentence for an empty list of backups. It names the locations that were not listed."""
    unlisted = [host.name for host in view.hosts if isinstance(view.observe_host_files(host), Unknown)]
    if len(unlisted) == len(view.hosts):
        unlisted = ["the hosts"]
    unlisted += [
        listing.location.label
        for listing in view.locations
        if not listing.location.is_host and not listing.is_listed
    ]
    if not unlisted:
        return "No backup found."
    return f"No backup found, but {sanitize(join_with_and(unlisted), 200)} could not be listed."
