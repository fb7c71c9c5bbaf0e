"""Lets --ssh open a lab, whose hosts each have their own port and paths.

The address of masternodeN is doorN. Arguments: the lab's configuration, an address, and those of etcdtui.
"""

import runpy
import sys
from dataclasses import replace
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.monitoring.hosts import host_registry


def route_ssh_to_lab(config_path, set_attribute=setattr):
    lab = clusters.load_config(config_path).get_cluster(None)
    hosts = {name: host for host in lab.hosts for name in (host.name, f"door{host.name[-1]}")}
    ssh_config = config_path.with_name("doors")
    if not ssh_config.exists():
        ssh_config.write_text(f"HostName {lab.hosts[0].address}\n")
    make_config = clusters.make_config_from_ssh

    def make_host(name, *_):
        return replace(hosts[name], name=name, address=name)

    def make_lab_config(target, **changes):
        ssh = replace(lab.ssh, config=str(ssh_config))
        return make_config(target, hosts=(make_host(target),), ssh=ssh, **changes)

    set_attribute(clusters, "make_config_from_ssh", make_lab_config)
    set_attribute(host_registry, "make_discovered_host", make_host)


if __name__ == "__main__":
    _, config_file, address, *arguments = sys.argv
    route_ssh_to_lab(Path(config_file))
    sys.argv = ["etcdtui", *arguments, "--ssh", address]
    runpy.run_module("etcdtui", run_name="__main__")
