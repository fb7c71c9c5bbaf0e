"""How the user answers when a plan asks for a bare-metal server."""

from urllib.parse import urlsplit

from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from tests.search import by_hand


def choose_server(cluster, options, *, wants_other=False, knows_old_bmc=True):
    """Return the answer and the server that it means: the same one if that works, a spare, or a new one."""
    metal = cluster.metal
    same = _find_described_server(metal, options.same_server)
    if same and not wants_other and not (same.is_bmc_dead and knows_old_bmc):
        return ServerChoice(), same
    for name, description in options.spares.items():
        if not (spare := _find_described_server(metal, description)).is_bmc_dead:
            return ServerChoice(spare=name), spare
    number = by_hand.find_free_number(cluster)
    server = metal.add_server(f"new-{number}", cluster.naming.name_node(number))
    choice = ServerChoice(server.bmc_address, server.username, server.password, server.mac, server.disks[0])
    return choice, server


def _find_described_server(metal, description):
    """The user recognises a server by the address of its BMC."""
    words = description.replace(",", " ").split()
    return next(
        (server for server in metal.servers.values() if urlsplit(server.bmc_address).hostname in words), None
    )
