"""The outputs of single commands: which of them belong to one moment, and what they show together."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from itertools import count

from etcdtui.model.sources.pasted_output import OutputKind, PastedEndpoint, PastedOutput, PastedRow
from etcdtui.openshift.must_gather.members import EtcdInfo
from etcdtui.openshift.pastes.etcdctl_lines import convert_health_check, is_cut_off_alarm

_MASK_PATTERN = re.compile(r"xx|\bx\b|[*<]|redacted|\bip:", re.IGNORECASE)
_LOOPBACK_PREFIXES = ("127.0.0.1:2379", "localhost:2379", "[::1]:2379")
_DELETABLE_KINDS = (OutputKind.NODES, OutputKind.PODS, OutputKind.MACHINES, OutputKind.CSRS)


@dataclass
class Output:
    """What one command printed."""

    kind: OutputKind
    first_line: int = 0
    endpoints: list[PastedEndpoint] = field(default_factory=list)
    rows: dict[str, PastedRow] = field(default_factory=dict)  # by name; of oc get --watch, the last one
    is_whole: bool = False
    is_filtered: bool = False  # as through grep or head
    has_start: bool = False  # of a list of all nodes
    follows_change: bool = False  # a command since the previous output has changed the cluster

    @property
    def printed_kind(self) -> OutputKind:
        is_error = self.rows and all(row.is_from_error for row in self.rows.values())
        return OutputKind.ERROR if is_error else self.kind

    def list_faults(self) -> list[str]:
        faults = [f"{endpoint.label} {endpoint.fault}" for endpoint in self.endpoints if endpoint.fault]
        faults += [f"alarm {alarm}" for endpoint in self.endpoints for alarm in endpoint.alarms]
        for row in self.rows.values():
            if row.is_failing and row.concerns_etcd:
                state = "operator failing" if row.kind is OutputKind.OPERATORS else row.state
                faults.append(row.name if state in row.name else f"{row.name} ({state})")
        return faults

    def contradicts(self, other: Output) -> bool:
        """Return whether the two cannot be of one cluster at one moment."""
        pairs = [(a, b) for a in self.endpoints for b in other.endpoints if is_same_member(a, b)]
        if any(a.hex_id and b.hex_id and a.hex_id != b.hex_id for a, b in pairs):
            return True
        if self.kind is not other.kind:
            return False
        if self.kind is OutputKind.MEMBERS:
            return set(self.endpoints) != set(other.endpoints)
        if self.kind is OutputKind.ALARMS:
            return self.rows != other.rows
        if not pairs and min(len(self.endpoints), len(other.endpoints)) > 1:
            return True
        if self._has_lost_rows_of(other):
            return True
        shared_names = self.rows.keys() & other.rows.keys()
        return any(
            (a.fault, a.alarms, a.is_leader) != (b.fault, b.alarms, b.is_leader) for a, b in pairs
        ) or any(self.rows[name].is_failing != other.rows[name].is_failing for name in shared_names)

    def _has_lost_rows_of(self, earlier: Output) -> bool:
        """Return whether this is the same list again, without an object that has since been deleted."""
        own, others = ({name for name, row in x.rows.items() if row.concerns_etcd} for x in (self, earlier))
        is_same_list = self.has_start or (len(own & others) > 1 and not self.is_filtered)
        return self.kind in _DELETABLE_KINDS and is_same_list and bool(others - own)


def get_address(url: str) -> str:
    return url.rpartition("://")[2].rstrip("/")


def is_same_member(first: PastedEndpoint, second: PastedEndpoint) -> bool:
    if first.hex_id and first.hex_id == second.hex_id:
        return True
    shared = set(map(get_address, first.urls)).intersection(map(get_address, second.urls))
    if first.hex_id and second.hex_id:
        # Members may also advertise one Service, and each host has its own loopback address.
        if (first.is_listed and second.is_listed) or len(first.urls + second.urls) > 2:
            return False
        shared = {address for address in shared if not address.startswith(_LOOPBACK_PREFIXES)}
    return any(not _MASK_PATTERN.search(address) for address in shared)


def find_last_moment(outputs: Sequence[Output]) -> int:
    """Return the index of the first output after the last change or contradiction."""
    start = 0
    for index, output in enumerate(outputs):
        follows_change = output.follows_change and output.kind is not OutputKind.ERROR
        if follows_change or any(map(output.contradicts, outputs[start:index])):
            start = index
    return start


def combine_outputs(outputs: Sequence[Output], *, has_gaps: bool) -> PastedOutput:
    lists = [output for output in outputs if output.kind is OutputKind.MEMBERS]
    endpoints = list(lists[-1].endpoints) if lists else []
    # A status has both the ID and the address that was asked, so it links the other two.
    for kind in (OutputKind.STATUS, OutputKind.HEALTH):
        shown = ((n, x) for n, output in enumerate(outputs) if output.kind is kind for x in output.endpoints)
        for number, endpoint in shown:
            if kind is OutputKind.STATUS:
                endpoint = replace(endpoint, status_number=number)
            matches = [index for index, known in enumerate(endpoints) if is_same_member(known, endpoint)]
            if len(matches) == 1:
                endpoints[matches[0]] = _merge_endpoints(endpoints[matches[0]], endpoint)
            else:
                endpoints.append(endpoint)
    rows = {(row.kind, row.name): row for output in outputs for row in output.rows.values()}
    kinds = tuple(dict.fromkeys(output.printed_kind for output in outputs))
    has_all_members = any(output.is_whole for output in lists)
    pasted = PastedOutput(
        kinds, _assign_member_ids(endpoints), tuple(rows.values()), has_all_members, has_gaps
    )
    nodes = [output for output in outputs if output.has_start]
    return replace(pasted, has_start_of_nodes=bool(nodes), has_end_of_nodes=any(x.is_whole for x in nodes))


def _assign_member_ids(endpoints: Sequence[PastedEndpoint]) -> tuple[PastedEndpoint, ...]:
    """An ID that is missing, or that masking has repeated, gets a placeholder."""
    ids = [int(endpoint.hex_id or "0", 16) for endpoint in endpoints]
    placeholders = (number for number in count(1) if number not in ids)
    return tuple(
        replace(endpoint, member_id=id_ if id_ and ids.count(id_) == 1 else next(placeholders))
        for endpoint, id_ in zip(endpoints, ids, strict=True)
    )


def _merge_endpoints(known: PastedEndpoint, new: PastedEndpoint) -> PastedEndpoint:
    shown = {name: value for name, value in asdict(new).items() if value is not None}
    for name in ("status_failure", "health_failure", "errors"):  # A success must not hide a failure.
        shown[name] = getattr(known, name) or shown.get(name, getattr(known, name))
    if known.alarms and new.health_failure and is_cut_off_alarm(new.health_failure):
        shown["health_failure"] = known.health_failure
    shown["urls"] = tuple(dict.fromkeys(known.urls + new.urls))
    return replace(known, **shown)


def make_alarm_row(kind: str) -> PastedRow:
    return PastedRow(OutputKind.ALARMS, f"alarm {kind}", kind, is_failing=True)


def convert_answers(info: EtcdInfo) -> Iterator[Output]:
    """Yield etcdctl's JSON answers in the form of its tables."""
    if info.members:
        members = [
            PastedEndpoint(
                m.client_urls or m.peer_urls, m.hex_id, m.name or None, m.started, is_learner=m.learner
            )
            for m in info.members.members
        ]
        yield Output(OutputKind.MEMBERS, endpoints=members, is_whole=True)
    statuses = [
        PastedEndpoint(
            (url,),
            f"{status.member_id:x}",
            is_learner=status.learner,
            is_leader=status.is_leader,
            status_failure="",
            errors=", ".join(status.errors) or ("" if status.leader_id else "etcdserver: no leader"),
            version=status.version,
            db_size=status.db_size,
            db_in_use=status.db_in_use or None,
            quota=status.quota,
            raft_term=status.raft_term,
            raft_index=status.raft_index,
            raft_applied=status.raft_applied or None,
        )
        for url, status in info.statuses
    ]
    if statuses:
        yield Output(OutputKind.STATUS, endpoints=statuses)
    if checks := [convert_health_check(x.endpoint, x.healthy, x.took, x.error) for x in info.health]:
        yield Output(OutputKind.HEALTH, endpoints=checks)
    if info.alarms:
        yield Output(OutputKind.ALARMS, rows={row.name: row for row in map(make_alarm_row, info.alarm_kinds)})
