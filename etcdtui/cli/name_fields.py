"""Names the cluster that an answer is about, as fields in JSON and as a line of text."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, TextIO

from etcdtui.cli.terminal_output import ColouredText, Tone, apply_colours
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView


def names_to_json(view: ClusterView) -> dict[str, str]:
    """``cluster`` stays the same whether or not a host has answered, so that scripts can rely on it."""
    fields = {"cluster": view.storage_name}
    if view.former_name:
        fields["own_name"] = view.name
    return fields


def print_cluster_name(view: ClusterView, as_json: bool, out: TextIO | None = None) -> None:
    """Print the first line of an answer in text."""
    if not as_json:
        line = ColouredText("Cluster: ", (sanitize(view.name), Tone.STRONG))
        with suppress(OSError):  # a run goes on without its output, and an answer fails at its next line
            print(apply_colours(line, out), file=out, flush=True)
