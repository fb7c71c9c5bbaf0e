"""etcd's separate HTTP port, which the update to OpenShift 4.23 introduces host by host."""

from __future__ import annotations

from etcdtui.lab import paths as places
from etcdtui.lab import tree
from etcdtui.lab import yaml_file as yamlfile
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.hosts.powered_off import Hole
from etcdtui.lab.supervisor import Supervisor


@action("split-http", On.RUNNING)
def split_http(lab: Supervisor, host: Host) -> str:
    """Make etcd on a node serve HTTP on a separate port, as in OpenShift 4.23 and later."""
    _join(host)
    host.node.at(places.HTTP_PORT).write_text(str(places.free_ports(1)[0]))
    return _served(lab, host)


@action("hide-http", On.RUNNING)
def hide_http(lab: Supervisor, host: Host) -> str:
    """Like split-http, but with a firewall that drops all traffic to that port."""
    _join(host)
    port, named = places.free_ports(2)
    host.node.at(places.HTTP_PORT).write_text(str(port))
    host.node.at(places.HTTP_FIREWALL).write_text(str(named))
    host.firewall = Hole([named])
    return _served(lab, host)


@action("join-http", On.RUNNING)
def join_http(lab: Supervisor, host: Host) -> str:
    """Undo split-http and hide-http."""
    _join(host)
    return _served(lab, host)


def _join(host: Host) -> None:
    for mark in (places.HTTP_PORT, places.HTTP_FIREWALL):
        host.node.at(mark).unlink(missing_ok=True)
    firewall, host.firewall = host.firewall, None
    if firewall is not None:
        firewall.close()


def _served(lab: Supervisor, host: Host) -> str:
    roll_out(lab, host)
    return f"etcd on {host.node.name} serves HTTP on port {host.node.http}."


def roll_out(lab: Supervisor, host: Host) -> None:
    """Rewrite etcd's static pod manifest, which makes the kubelet restart etcd."""
    node = host.node
    manifest = yamlfile.load(node.at(f"{places.MANIFESTS}/etcd-pod.yaml").read_text())
    revision = int(manifest["metadata"]["labels"]["revision"])
    pairs = lab.keyring.pairs(node)
    tree.write_etcd(lab.operator.plan(), node, lab.keyring.bundle, pairs, revision, founding=False)
