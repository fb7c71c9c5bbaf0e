"""Says what fills a member's disk, for advice and refusals that show no evidence rows."""

from etcdtui.model.cluster.storage.disk_contents import CONTENTS_LABEL
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.sources.unknown import get_seen


def add_disk_contents(sentence: str, view: ClusterView, diagnosis: DiagnosisReport | None) -> str:
    """Return the sentence, followed by the largest directories if it is about a full disk."""
    probe = view.probes.get(diagnosis.member_id) if diagnosis and diagnosis.cause is Cause.DISK_FULL else None
    contents = probe.own_host.disk_contents if probe and probe.own_host else None
    return f"{sentence} {CONTENTS_LABEL}: {contents.description}." if contents else sentence


def is_disk_full(view: ClusterView, name: str) -> bool:
    host = view.find_host(name)
    facts = get_seen(view.observe_host(host), None) if host else None
    return facts is not None and facts.data_disk is not None and facts.data_disk.is_full
