"""How etcdtui learns a cluster's hosts and members, as in ``monitoring/watch_list.py``."""

from etcdtui.lab.object_store import NODES
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.monitoring.hosts.discovery import (
    list_client_urls,
    list_member_hosts,
    make_provisional_member_list,
)
from etcdtui.monitoring.state_directory.saved_inventory import SavedClusterState, get_inventory_path
from etcdtui.openshift.host.host_output import HostAccess
from tests.sim.cluster import OPENSHIFT_ID


class Discovery:
    """The inventory is the program's own file in ``directory``, so it may be missing or outdated."""

    def __init__(self, cluster, state, add_host, directory):
        self._cluster, self._state, self._add_host = cluster, state, add_host
        self._saved_state = SavedClusterState(get_inventory_path(directory, "prod"))
        self._members = None  # as a member last reported them

    def start(self, first_hosts):
        inventory = self._saved_state.load()
        if inventory.members is not None:
            self._state.set_provisional_members(inventory.members, inventory.at)
            self._state.set_endpoints(list_client_urls(inventory.members))
        self._state.set_stored_openshift(ClusterVersion(inventory.openshift_id))
        self._add_hosts((*first_hosts, *(name for name, _ in inventory.hosts)))

    def read_etcd_env(self, host):
        """The file is as old as the host's data, because only a running kubelet installs a new one."""
        if self._state.has_live_member_list or host.etcd is None:
            return
        cluster = self._cluster
        state = host.data.state if host.data else cluster.last_agreed_state
        names = {*state.objects.get(NODES, ()), *(member.name for member in state.members)}
        access = HostAccess(
            endpoints=tuple(url for member in state.members for url in member.client_urls),
            peers=tuple((name, cluster.hosts[name].address) for name in sorted(names & cluster.hosts.keys())),
        )
        known = self._state.get_members().value
        if known is None or set(list_client_urls(known)) != set(access.endpoints):
            self._state.set_provisional_members(make_provisional_member_list(access))
        self._state.set_endpoints(access.endpoints)
        self._add_hosts(name for name, _ in access.peers)
        self._save_inventory()

    def read_member(self, state):
        """A member that answers gives the member list and OpenShift's version."""
        if state.members == self._members:
            return
        cluster, self._members = self._cluster, state.members
        if cluster.has_operator:
            self._state.set_stored_openshift(ClusterVersion(OPENSHIFT_ID, cluster.release.openshift_version))
        self._add_hosts(name for name, _ in list_member_hosts(self._state.get_members().value))
        self._save_inventory()

    def clear_inventory(self):
        self._saved_state.clear_inventory()

    def _save_inventory(self):
        view = self._state.view()
        self._saved_state.save_if_changed(view, view.hosts)

    def _add_hosts(self, names):
        for name in names:
            if name in self._cluster.hosts:
                self._add_host(name)
