"""etcd on the hosts: how a member starts, which members have quorum, and how their state changes."""

import hashlib
import json
from dataclasses import dataclass, replace

from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.membership.members import Member
from tests.sim.data import FILE_PAGES, PAGE_BYTES, EtcdState, MemberData, encode_database
from tests.sim.files import DATA, LAYOUT, OLD_DATA_DIRECTORY, File
from tests.sim.hosts import Host

START_SECONDS = 20.0  # from the start of the container until etcd answers
JOIN_TIMEOUT = 135.0  # a container exits if its member is not added in this time
DEFAULT_REVISION_BUMP = 1_000_000_000
REVISION_FILE = "revision.json"


class EtcdError(OSError):
    """etcd refused a request. The message is etcd's own."""


@dataclass(eq=False)
class Quorum:
    """The members of one cluster that reach each other, if they are a majority of its voters."""

    state: EtcdState
    hosts: list[Host]
    leader_id: int

    def commit(self, *, writes=0, **changes):
        state = self.state
        self.state = replace(
            state, index=state.index + max(1, writes), revision=state.revision + writes, **changes
        )
        for host in self.hosts:
            host.etcd.data.state = self.state

    def require_space(self):
        if self.state.alarms:
            is_corrupt = any(kind == "CORRUPT" for _, kind in self.state.alarms)
            raise EtcdError(
                f"etcdserver: {'corrupt cluster' if is_corrupt else 'mvcc: database space exceeded'}"
            )

    def put(self, key, value):
        """Write a key, or delete it if ``value`` is None."""
        if value is not None:
            self.require_space()
        self.commit(writes=1, log=(*self.state.log, (self.state.revision + 1, key, value)))

    @property
    def connected_ids(self):
        return {host.etcd.data.member_id for host in self.hosts}

    def remove_member(self, member_id):
        member = self._get_member(member_id)
        remaining = tuple(other for other in self.state.members if other is not member)
        voter_ids = {other.id for other in remaining if not other.learner}
        if 2 * len(voter_ids & self.connected_ids) <= len(voter_ids):
            raise EtcdError("etcdserver: unhealthy cluster")
        self.commit(members=remaining)

    def add_member(self, member_id, peer_url, *, learner):
        if any(peer_url in member.peer_urls for member in self.state.members):
            raise EtcdError("etcdserver: Peer URLs already exists")
        if not {member.id for member in self.state.voters} <= self.connected_ids:
            raise EtcdError("etcdserver: unhealthy cluster")
        if learner and self.state.voters != self.state.members:
            raise EtcdError("etcdserver: too many learner members in cluster")
        self.commit(members=(*self.state.members, Member(member_id, "", (peer_url,), learner=learner)))

    def promote_member(self, member_id):
        if not self._get_member(member_id).learner:
            raise EtcdError("etcdserver: can only promote a learner member")
        if not any(h.etcd.data.member_id == member_id and not h.etcd.is_catching_up for h in self.hosts):
            raise EtcdError("etcdserver: can only promote a learner member which is in sync with leader")
        self.update_member(member_id, learner=False)

    def update_member(self, member_id, **changes):
        members = self.state.members
        self.commit(members=tuple(replace(m, **changes) if m.id == member_id else m for m in members))

    def _get_member(self, member_id):
        member = self.state.find_member(member_id)
        if member is None:
            raise EtcdError("etcdserver: member not found")
        return member


class Etcd:
    def __init__(self, scheduler, hosts, release):
        self._scheduler, self._hosts, self._release = scheduler, hosts, release
        self.version = "3.5.14"
        self.quota = 8 << 30
        self.quorums = []  # more than one only if the hosts run separate clusters
        self.election_ends_at = 0.0  # until then, no member has a leader
        self.catch_up_seconds = 0.0  # how long a learner needs after each start
        self._last_member_id, self._restore_count = 0xB3, 0
        self._databases, self._states_by_database = {}, {}
        self._bytes_by_digest = {}  # the size of the database that each snapshot was taken of

    @property
    def quorum(self):
        """The cluster that the API servers use, or None."""
        return self.quorums[0] if self.quorums else None

    def make_member_id(self):
        self._last_member_id += 1
        return self._last_member_id

    def find_quorum(self, host):
        return next((quorum for quorum in self.quorums if host in quorum.hosts), None)

    def settle(self):
        """Elect leaders and replicate. Call this before looking at etcd, if a host may have changed."""
        if self._scheduler.now() < self.election_ends_at:
            self.quorums = []
            return
        groups = {}
        for host in self._hosts.values():
            if host.is_etcd_working:
                is_alone = host.is_partitioned or not host.has_valid_certificate("peer")
                groups.setdefault((host.etcd.data.state.origin, is_alone and host.name), []).append(host)
        quorums = filter(None, map(self._form_quorum, groups.values()))
        # The API servers cannot reach a host that is cut off, even if it is a cluster on its own.
        self.quorums = sorted(
            quorums, key=lambda quorum: (quorum.hosts[0].is_partitioned, -len(quorum.hosts))
        )

    def _form_quorum(self, hosts):
        state = max(
            (host.etcd.data.latest_state for host in hosts), key=lambda state: (state.term, state.index)
        )
        is_learner_by_id = {member.id: member.learner for member in state.members}
        for host in hosts:
            if host.etcd.data.member_id not in is_learner_by_id:
                host.etcd.data.damage = "the member has been permanently removed from the cluster"
                host.end_etcd(1, host.etcd.data.damage)
        hosts = [host for host in hosts if host.etcd.is_running]
        voter_ids = [
            host.etcd.data.member_id for host in hosts if not is_learner_by_id[host.etcd.data.member_id]
        ]
        if 2 * len(voter_ids) <= list(is_learner_by_id.values()).count(False):
            return None
        for host in hosts:
            host.etcd.data.state = state
            host.etcd.ready_at = host.etcd.ready_at or self._scheduler.now()
        for previous in self.quorums:
            if previous.state.origin == state.origin and previous.leader_id in voter_ids:
                previous.state, previous.hosts = state, hosts
                return previous
        is_installation = not self._scheduler.elapsed and not self.quorums
        quorum = Quorum(
            state, hosts, voter_ids[0] if is_installation else self._scheduler.random.choice(voter_ids)
        )
        quorum.commit(term=state.term + 1)
        return quorum

    def step(self):
        self.settle()
        now = self._scheduler.now()
        for host in self._hosts.values():
            etcd = host.etcd
            if not host.is_etcd_running:
                continue
            etcd.stalled_at = (etcd.stalled_at or now) if etcd.stall else None
            if etcd.stall == "defragmenting":
                etcd.defragmented = (etcd.stalled_at, now)
            if etcd.data is None:
                if now - etcd.started_at >= START_SECONDS and host.pods["etcd"].stops_at is None:
                    self._start_member(host)
                    self.settle()
            elif host.crash_lines or etcd.data.damage or not host.disk.free:
                host.end_etcd(2, self._explain_crash(host, etcd.data))
                self.settle()
            else:
                etcd.data.modified = now
                etcd.is_catching_up = self._is_catching_up(etcd)
                self._write_revision_file(host)

    def _is_catching_up(self, etcd):
        if self._scheduler.now() - etcd.started_at >= START_SECONDS + self.catch_up_seconds:
            return False
        member = etcd.data.state.find_member(etcd.data.member_id)
        return member is not None and member.learner

    def _write_revision_file(self, host):
        if "etcd-rev" in self._release.containers and not host.pods["etcd"].manifest.restore:
            content = b'{"maxRaftIndex": %d}' % host.etcd.data.state.index
            host.files[f"{LAYOUT.data}/{REVISION_FILE}"] = File(content)

    # -- Snapshots

    def encode_state(self, state):
        """Return the state as a database file, and remember it: the file has only part of the state."""
        state = state.with_heartbeat()
        key = (state.origin, state.index, state.revision, state.term, state.members)
        if key not in self._databases:
            self._databases[key] = encode_database(state)
            self._states_by_database[self._databases[key]] = state
        return self._databases[key]

    def take_snapshot(self, host):
        """Return a snapshot of the host's member, as etcdctl saves it."""
        self.last_saved_state = host.etcd.data.state
        snapshot = _append_digest(self.encode_state(host.etcd.data.state))
        self._bytes_by_digest[snapshot[-32:]] = host.etcd.data.file_bytes
        return snapshot

    def make_file(self, content):
        """Return a new file. A snapshot takes as much space as its database, however small its content."""
        return File(content, self._scheduler.now(), disk_bytes=self._bytes_by_digest.get(content[-32:], 0))

    def read_snapshot(self, snapshot):
        """Return the state in a snapshot, or None if it is damaged or lacks its digest."""
        if snapshot != _append_digest(snapshot[:-32]):
            return None
        return self._states_by_database.get(snapshot[: FILE_PAGES * PAGE_BYTES])

    def is_snapshot_intact(self, snapshot):
        return self.read_snapshot(snapshot) is not None

    def raise_snapshot(self, snapshot, amount):
        return _append_digest(self.encode_state(_bump_revision(self.read_snapshot(snapshot), amount)))

    # -- Starting

    def _start_member(self, host):
        restore = host.pods["etcd"].manifest.restore
        if host.start_script_error:
            host.end_etcd(1, host.start_script_error)
        elif restore is None:
            self._discover_cluster(host)
        elif line := self._explain_crash(host, host.data):
            host.end_etcd(2, line)
        elif restore is RestorePod.BACKUP:
            self._restore_snapshot(host)
        else:
            self._force_new_cluster(host)

    def _explain_crash(self, host, data):
        if not host.disk.free:
            return f"write {DATA}/wal/0.tmp: no space left on device"
        if host.crash_lines:
            return host.crash_lines[0]
        return data.damage if data else ""

    def _discover_cluster(self, host):
        """Follow the rules of OpenShift's discover-etcd-initial-cluster."""
        quorum, etcd = None if host.is_partitioned else self.quorum, host.etcd
        etcd.has_found_data = etcd.has_found_data or host.data is not None  # it looks only once
        if quorum is None:
            etcd.awaits_member = False
            if host.data:
                self._open_data(host)
            else:
                host.end_etcd(1, "failed to create etcd client: context deadline exceeded")
            return
        member = next((member for member in quorum.state.members if host.peer_url in member.peer_urls), None)
        etcd.awaits_member = member is None
        if member is None:
            if self._scheduler.now() - etcd.started_at > JOIN_TIMEOUT:
                host.end_etcd(1, f'member "{host.peer_url}" not found in member list')
        elif member.started and host.data:
            self._open_data(host)
        elif member.started:
            line = f'member "{host.peer_url}" dataDir has been destroyed and must be removed from the cluster'
            host.end_etcd(1, line)
        elif host.data:
            archive = f"{DATA}-removed-archive-{self._scheduler.now():.0f}"
            host.files.move(DATA, archive)
            line = f'member "{host.peer_url}" is unstarted but previous members dataDir exists'
            host.end_etcd(1, f'{line}: archiving to "{archive}"')
        elif etcd.has_found_data:
            host.end_etcd(1, f"rename {DATA} {DATA}-removed-archive: no such file or directory")
        elif line := self._explain_crash(host, None):
            host.end_etcd(2, line)
        else:
            quorum.update_member(member.id, name=host.name, client_urls=(host.client_url,))
            etcd.data = host.files[DATA] = MemberData(member.id, quorum.state, created=self._scheduler.now())
            etcd.data.missing_revisions = quorum.state.unlogged_revisions
            etcd.is_catching_up = self._is_catching_up(etcd)

    def _open_data(self, host):
        if line := self._explain_crash(host, host.data):
            host.end_etcd(2, line)
        else:
            host.etcd.data = host.data
            host.data.modified = self._scheduler.now()

    def _restore_snapshot(self, host):
        if host.files.list_directory(LAYOUT.data):
            host.end_etcd(1, "please delete the contents of data directory before restoring")
            return
        path = f"{OLD_DATA_DIRECTORY}/snapshot.db"
        snapshot = host.files.get(path)
        if snapshot is None:
            host.end_etcd(1, "please make a copy of the snapshot db file, then move that copy")
            return
        state = self.read_snapshot(snapshot.content)
        if state is None:
            host.end_etcd(1, "Error: expected sha256 [17 42], got [96 3]")
            return
        host.files.pop(path)  # the pod deletes it
        bump = DEFAULT_REVISION_BUMP if host.pods["etcd"].manifest.bumps_revision else 0
        if "only" in self._release.features:
            raft_index = read_raft_index(host, OLD_DATA_DIRECTORY)
            bump = DEFAULT_REVISION_BUMP if raft_index is None else raft_index + raft_index // 5
        number = self._restore_count = self._restore_count + 1
        member = Member(self.make_member_id(), host.name, (host.peer_url,), (host.client_url,))
        state = state.found_cluster(f"restore {number}", cluster_id=0xC1 + number, members=(member,))
        # The raft index starts again.
        state = _bump_revision(
            replace(state, index=1, term=1, has_raft_snapshot=True, unlogged_revisions=0), bump
        )
        host.etcd.data = host.files[DATA] = MemberData(member.id, state, created=self._scheduler.now())

    def _force_new_cluster(self, host):
        """Every start of this pod drops all other members. The IDs of the cluster and the member stay."""
        data = host.data
        if data is None:
            host.end_etcd(1, f"open {DATA}/snap: no such file or directory")
            return
        self._restore_count += 1
        origin = f"quorum restore {self._restore_count}"
        state = data.state.found_cluster(origin, members=(data.state.find_member(data.member_id),))
        raft_index = read_raft_index(host, LAYOUT.data)
        bump = DEFAULT_REVISION_BUMP if raft_index is None else raft_index // 5
        # OpenShift's etcd raises the revision outside the raft log (server/etcdserver/raft.go).
        unlogged = 0 if state.has_raft_snapshot else state.unlogged_revisions + bump
        data.state = _bump_revision(replace(state, unlogged_revisions=unlogged), bump)
        data.logged = None  # it drops the entries that it does not know to be committed
        host.etcd.data = data


def read_raft_index(host, directory):
    file = host.files.get(f"{directory}/{REVISION_FILE}")
    return json.loads(file.content)["maxRaftIndex"] if file else None


def _append_digest(database):
    return database + hashlib.sha256(database).digest()


def _bump_revision(state, amount):
    if not amount:
        return state
    revision = state.revision + amount
    return replace(state, revision=revision, compacted=revision, base_revision=state.base_revision + amount)
