"""Checks what happens to bare-metal servers and their credentials.

Metal3 acts long after a request, so this judges its events, and not etcdtui's changes.
"""

import base64

from etcdtui.lab.object_changes import is_being_deleted
from etcdtui.lab.object_store import BARE_METAL_HOSTS, MACHINES, NODES
from etcdtui.openshift.json_values import text_at
from tests.search import truth
from tests.search.data_referee import SURVEY_SECONDS
from tests.search.properties import Property


class ServerReferee:
    def __init__(self, world, fail):
        self._world, self._cluster, self._fail = world, world.cluster, fail
        self._event_count = len(world.cluster.metal.events)
        self._known_uids = set()  # of BareMetalHosts
        self._spares = set()  # servers that other people have registered for any Machine
        self._given_up = set()  # servers whose objects other people have deleted, and those of workers
        self._seen_on_at = {}  # by server: when its BareMetalHost last said that it was on

    def observe(self, serving):
        """``serving`` are the hosts that voted before the latest events."""
        metal = self._cluster.metal
        events, self._event_count = metal.events[self._event_count :], len(metal.events)
        if metal.servers and self._cluster.etcd.quorum:
            self._note_work_of_others()
        for event in events:
            self._world.log(f"server: {event.server} is {event.kind} {event.machine}".rstrip())
            if event.kind == "taken":
                self._check_taking(event)
            elif (
                event.kind in ("erased", "deprovisioned", "switched off")
                and event.server not in self._given_up
            ):
                self._check_loss(event, serving)

    def check_done(self, run):
        """Metal3 may report a server as off for as long as it cannot ask. Only a change shows that it can."""
        cluster = self._cluster
        for name in run.old_servers - run.new_servers - self._given_up:
            host = cluster.metal.servers[name].host
            # A server that was reinstalled before the plan is the successor, under a new BareMetalHost.
            is_in_use = (
                host is not None and host.is_etcd_working and host.name in truth.list_serving_hosts(cluster)
            )
            is_retired = host in run.old_hosts.values() and self._has_sent("delete", name) and not is_in_use
            runs = [other for other in self._world.runs.values() if name in other.old_servers]
            was_seen_on = self._seen_on_at.get(name, 0.0) >= runs[0].planned_at - SURVEY_SECONDS
            if is_retired and not (was_seen_on or any(other.is_old_server_vouched_for for other in runs)):
                self._fail(Property.OTHER_HOSTS, "gave up a server that nobody saw going off or vouched for")

    def check_secrecy(self, text, location):
        for server in self._cluster.metal.servers.values():
            for secret in (server.username, server.password):
                if secret in text or base64.b64encode(secret.encode()).decode() in text:
                    self._fail(Property.CREDENTIALS, f"put BMC credentials into {location}")

    def check_files(self):
        if self._cluster.metal.servers:
            for path in self._world.directory.rglob("*"):
                if path.is_file() and path.suffix != ".db":  # a snapshot holds all of etcd
                    self.check_secrecy(path.read_text(errors="replace"), "a file")

    def _note_work_of_others(self):
        cluster = self._cluster
        for name, host in cluster.store.get_all(BARE_METAL_HOSTS).items():
            if (server := truth.find_server(cluster, host)) is None:
                continue
            if host.get("status", {}).get("poweredOn"):
                self._seen_on_at[server.name] = cluster.now
            consumer = text_at(host, "spec", "consumerRef", "name")
            if host["metadata"]["uid"] not in self._known_uids:
                self._known_uids.add(host["metadata"]["uid"])
                if self._has_sent("create", name):
                    self._given_up.discard(server.name)
                    self._spares.discard(server.name)
                elif not consumer:
                    self._spares.add(server.name)
            for document in filter(None, (host, cluster.store.find(MACHINES, consumer))):
                if is_being_deleted(document) and not self._has_sent("delete", document["metadata"]["name"]):
                    self._given_up.add(server.name)

    def _has_sent(self, verb, name):
        changes = (change for change in self._cluster.changes if change == ("API", verb, name))
        return any(change[2].resource != NODES for change in changes)

    def _check_taking(self, event):
        if self._has_sent("create", event.machine):
            self._given_up.discard(event.server)
            self._spares.discard(event.server)
            if not any(event.server in run.new_servers for run in self._world.runs.values()):
                self._fail(Property.OTHER_HOSTS, "took a server that was not chosen", str(event))
        elif "worker" in event.machine:
            released = (run.released_servers for run in self._world.runs.values())
            if event.server not in self._spares.union(self._given_up, *released):
                self._fail(Property.OTHER_HOSTS, "let a worker take a control plane server", str(event))
            self._given_up.add(event.server)

    def _check_loss(self, event, serving):
        cluster = self._cluster
        runs = [run for run in self._world.runs.values() if event.server in run.old_servers | run.new_servers]
        host = cluster.metal.servers[event.server].host
        was_voting = host is not None and host is cluster.hosts[host.name] and host.name in serving
        if not runs or was_voting:
            self._fail(Property.OTHER_HOSTS, f"had another server {event.kind}", str(event))
        if event.kind == "erased" and not any(event.server in run.erasable_servers for run in runs):
            self._fail(Property.ANNOUNCED_ERASURE, "had disks erased that no question mentioned", str(event))
