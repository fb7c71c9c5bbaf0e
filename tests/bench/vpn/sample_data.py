"""Fills a lab's database with objects that compress four to six times, as real ones do."""

import http.client
import json
import random
import ssl
from base64 import b64encode
from contextlib import closing

from etcdtui.lab.demo import Lab
from tests.bench.vpn.link import LOOPBACK

PUTS_PER_TRANSACTION, SETTINGS_PER_OBJECT = 100, 84


def make_put(number: int) -> dict:
    """Return the request for a ConfigMap of about 7 kB."""
    rng, namespace, name = random.Random(number), f"team-{number // 200:05}", f"settings-{number}"
    data = {
        f"service-{index}.url": f"https://web-{rng.randbytes(9).hex()}.{namespace}.svc.cluster.local:8443"
        for index in range(SETTINGS_PER_OBJECT)
    }
    metadata = {"name": name, "namespace": namespace}
    value = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
    fields = {"key": f"/kubernetes.io/configmaps/{namespace}/{name}", "value": value}
    return {"requestPut": {field: b64encode(text.encode()).decode() for field, text in fields.items()}}


def fill_database(lab: Lab, size: int) -> None:
    name, node = next(iter(json.loads(lab.run_action("status"))["nodes"].items()))
    root = lab.nodes_directory / name
    certificate = next(root.rglob(f"etcd-peer-{name}.crt"))
    context = ssl.create_default_context(cafile=next(root.rglob("*ca-bundle.crt")))
    context.load_cert_chain(certificate, certificate.with_suffix(".key"))
    with closing(http.client.HTTPSConnection(LOOPBACK, node["client_port"], context=context)) as etcd:

        def post(path: str, body: dict) -> dict:
            etcd.request("POST", path, json.dumps(body))
            return json.load(etcd.getresponse())

        for first in range(0, size // 1000, PUTS_PER_TRANSACTION):
            post("/v3/kv/txn", {"success": [*map(make_put, range(first, first + PUTS_PER_TRANSACTION))]})
            if int(post("/v3/maintenance/status", {}).get("dbSize", 0)) >= size:
                return
    raise AssertionError("etcd did not take the writes")
