"""The script with which etcdtui reads from a host's own API server."""

from __future__ import annotations

import json
from urllib.parse import parse_qsl, urlsplit

from etcdtui.shell import load_script
from tests.sim.api import list_from_cache


def read_from_api_server(shell, kubeconfig, path, seconds):
    cache = shell.cluster.api.find_cache(shell.host)
    if cache is None:
        return shell.fail("The connection to the server localhost:6443 was refused")
    query = dict(parse_qsl(urlsplit(path).query))
    if "watch" in query:
        events = cache.watch(int(query["resourceVersion"]))
        if not events:
            shell.sleep(float(query["timeoutSeconds"]))
        return shell.print(*map(json.dumps, events))
    document = list_from_cache(cache, path)
    return shell.print(json.dumps(document)) if document else shell.reject(("oc", "get", f"--raw={path}"))


SCRIPTS = {load_script("probe/api_server"): read_from_api_server}
