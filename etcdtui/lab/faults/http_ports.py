"""etcd's separate HTTP port, which the update to OpenShift 4.23 introduces host by host."""

from etcdtui.lab import host_files, paths, yaml_file
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.hosts.powered_off import PortBlackHole
from etcdtui.lab.supervisor import LabSupervisor


@register_action("split-http", ActionTarget.RUNNING_HOST)
def split_http_port(lab: LabSupervisor, host: LabHost) -> str:
    """Make etcd on a node serve HTTP on a separate port, as in OpenShift 4.23 and later."""
    _remove_http_port(host)
    (port,) = paths.find_free_ports(1)
    host.node.local_path(paths.HTTP_PORT_MARKER).write_text(str(port))
    return _apply_http_port(lab, host)


@register_action("hide-http", ActionTarget.RUNNING_HOST)
def firewall_http_port(lab: LabSupervisor, host: LabHost) -> str:
    """Like split-http, but with a firewall that drops all traffic to that port."""
    _remove_http_port(host)
    port, advertised_port = paths.find_free_ports(2)
    host.node.local_path(paths.HTTP_PORT_MARKER).write_text(str(port))
    host.node.local_path(paths.HTTP_FIREWALL_MARKER).write_text(str(advertised_port))
    host.firewall = PortBlackHole([advertised_port])
    return _apply_http_port(lab, host)


@register_action("close-http", ActionTarget.RUNNING_HOST)
def close_http_port_to_others(lab: LabSupervisor, host: LabHost) -> str:
    """Like hide-http, but the node itself reaches the port, as behind a cloud's firewall."""
    message = firewall_http_port(lab, host)
    host_files.write_firewall_bypass(host.node)
    return message


@register_action("join-http", ActionTarget.RUNNING_HOST)
def rejoin_http_port(lab: LabSupervisor, host: LabHost) -> str:
    """Undo split-http, hide-http and close-http."""
    _remove_http_port(host)
    return _apply_http_port(lab, host)


def _remove_http_port(host: LabHost) -> None:
    for marker in (paths.HTTP_PORT_MARKER, paths.HTTP_FIREWALL_MARKER, paths.HTTP_BYPASS_MARKER):
        host.node.local_path(marker).unlink(missing_ok=True)
    firewall, host.firewall = host.firewall, None
    if firewall is not None:
        firewall.close()


def _apply_http_port(lab: LabSupervisor, host: LabHost) -> str:
    rewrite_etcd_manifest(lab, host)
    return f"etcd on {host.node.name} serves HTTP on port {host.node.http_port}."


def rewrite_etcd_manifest(lab: LabSupervisor, host: LabHost) -> None:
    """Rewrite etcd's static pod manifest, which makes the kubelet restart etcd."""
    node = host.node
    manifest = yaml_file.parse_yaml(node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml").read_text())
    revision = int(manifest["metadata"]["labels"]["revision"])
    layout = lab.operator.get_layout()
    certificates = lab.certificate_secrets.get_certificate_files(layout.nodes)
    host_files.install_etcd(
        layout,
        node,
        lab.certificate_secrets.ca_bundle,
        certificates,
        revision,
        new_cluster=False,
    )
