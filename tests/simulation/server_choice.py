"""How the user answers when a plan asks for a bare-metal server."""

from __future__ import annotations

from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from tests.simulation import by_hand


def choose_server(cluster, options, *, wants_other=False):
    """Return the same server if it works, or else a spare host, or else a new server."""
    metal = cluster.metal
    old_server = metal.find_server(options.node)
    if options.same_server and not wants_other and not (old_server and old_server.is_bmc_dead):
        return ServerChoice()
    if options.spares:
        return ServerChoice(spare=next(iter(options.spares)))
    number = by_hand.find_free_number(cluster)
    server = metal.add_server(f"new-{number}", f"masternode{number}")
    return ServerChoice(server.bmc_address, server.username, server.password, server.mac, server.disks[0])
