"""Simulates oc on a host. These commands are supported:

oc get KIND [NAME] [-n NAMESPACE] [-o json|name|jsonpath=...]
oc get --raw=PATH
oc adm wait-for-stable-cluster [--minimum-stable-period=1m] [--timeout=1h]
"""

import base64
import json
import os
import re
import ssl
import sys
import time
import urllib.error
import urllib.request
from typing import Any

KINDS = {
    "co": "apis/config.openshift.io/v1/clusteroperators",
    "clusteroperator": "apis/config.openshift.io/v1/clusteroperators",
    "clusteroperators": "apis/config.openshift.io/v1/clusteroperators",
    "clusterversion": "apis/config.openshift.io/v1/clusterversions",
    "etcd": "apis/operator.openshift.io/v1/etcds",
    "csr": "apis/certificates.k8s.io/v1/certificatesigningrequests",
    "machine": "apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines",
    "machines": "apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines",
    "secret": "api/v1/namespaces/{namespace}/secrets",
    "secrets": "api/v1/namespaces/{namespace}/secrets",
    "node": "api/v1/nodes",
    "nodes": "api/v1/nodes",
    "pod": "api/v1/namespaces/{namespace}/pods",
    "pods": "api/v1/namespaces/{namespace}/pods",
}


def main(kubeconfig: str, words: list[str]) -> int:
    kubeconfig = os.environ.get("KUBECONFIG") or kubeconfig
    plain, form, namespace = [], "name", "openshift-etcd"
    options: dict[str, str] = {}
    rest = iter(words)
    for word in rest:
        if word in ("-o", "--output"):
            form = next(rest, "")
        elif word.startswith("-o"):
            form = word[2:].lstrip("=")
        elif word in ("-n", "--namespace"):
            namespace = next(rest, "")
        elif word.startswith("--kubeconfig="):
            kubeconfig = word.partition("=")[2]
        elif word == "--kubeconfig":
            kubeconfig = next(rest, "")
        elif word.startswith("--"):
            name, _, value = word[2:].partition("=")
            options[name] = value
        else:
            plain.append(word)
    if plain[:2] == ["adm", "wait-for-stable-cluster"]:
        stable = seconds(options.get("minimum-stable-period", "5m"))
        return wait_for_stable(kubeconfig, stable, seconds(options.get("timeout", "1h")))
    if plain == ["get"] and "raw" in options:
        return raw(kubeconfig, options["raw"])
    if len(plain) < 2 or plain[0] != "get" or plain[1].split("/")[0] not in KINDS:
        print(f"error: this lab's oc only supports: oc get {'|'.join(KINDS)}", file=sys.stderr)
        return 1
    kind, _, name = plain[1].partition("/")
    path = KINDS[kind].format(namespace=namespace)
    name = name or (plain[2] if len(plain) > 2 else "")
    try:
        answer = ask(kubeconfig, f"{path}/{name}" if name else path)
    except urllib.error.HTTPError as exc:
        print(f"Error from server: {json.load(exc).get('message', exc)}", file=sys.stderr)
        return 1
    except (OSError, ValueError, KeyError) as exc:
        print(f"Unable to connect to the server: {exc}", file=sys.stderr)
        return 1
    if form == "json":
        print(json.dumps(answer, indent=4))
    elif form.startswith("jsonpath="):
        print(" ".join(texts(answer, form.partition("=")[2].strip("'"))), end="")
    else:
        for item in answer.get("items", [answer]):
            print(item["metadata"]["name"])
    return 0


def seconds(text: str) -> float:
    """Parse a duration such as ``1h``, ``5m`` or ``30s`` into seconds."""
    return sum(
        float(number) * {"h": 3600, "m": 60, "s": 1}[unit]
        for number, unit in re.findall(r"([\d.]+)([hms])", text)
    )


def wait_for_stable(kubeconfig: str, period: float, timeout: float) -> int:
    """Wait until every operator has been stable for ``period`` seconds.

    An operator is stable if it is available, not progressing and not degraded.
    """
    end, since, printed = time.monotonic() + timeout, None, ""
    while True:
        try:
            unstable = [w for item in ask(kubeconfig, KINDS["co"])["items"] for w in unsettled(item)]
        except (OSError, ValueError, KeyError) as exc:
            unstable = [f"clusteroperators are not yet reported: {exc}"]
        now = time.monotonic()
        since = None if unstable else since or now
        state = "\n".join(unstable) or "All clusteroperators are stable"
        if state != printed:
            printed = state
            print(state, flush=True)
        if since is not None and now - since >= period:
            return 0
        if now >= end:
            print("error: wait aborted: clusteroperators did not stabilize in time", file=sys.stderr)
            return 1
        time.sleep(1)


def unsettled(operator: Any) -> list[str]:
    """Return one message for each condition that keeps an operator from being stable."""
    name = operator["metadata"]["name"]
    told = {c["type"]: c for c in operator["status"]["conditions"]}
    wanted = {"Available": "True", "Progressing": "False", "Degraded": "False"}
    return [
        f"clusteroperators/{name}: {kind} is {told[kind]['status']}: {told[kind]['message']}"
        for kind, value in wanted.items()
        if kind in told and told[kind]["status"] != value
    ]


def raw(kubeconfig: str, path: str) -> int:
    """Print the unmodified response for a path."""
    try:
        print(read(kubeconfig, path.lstrip("/")).decode(), end="")
    except urllib.error.HTTPError as exc:
        print(f"Error from server: {exc.read().decode()}", file=sys.stderr)
        return 1
    except (OSError, ValueError, KeyError) as exc:
        print(f"Unable to connect to the server: {exc}", file=sys.stderr)
        return 1
    return 0


def ask(kubeconfig: str, path: str) -> Any:
    return json.loads(read(kubeconfig, path))


def read(kubeconfig: str, path: str) -> bytes:
    with open(kubeconfig, encoding="utf-8") as file:
        known = json.load(file)
    cluster = known["clusters"][0]["cluster"]
    context = ssl.create_default_context(
        cadata=base64.b64decode(cluster["certificate-authority-data"]).decode()
    )
    request = urllib.request.Request(
        f"{cluster['server']}/{path}",
        headers={"Authorization": f"Bearer {known['users'][0]['user']['token']}"},
    )
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    )
    with opener.open(request, timeout=10) as answer:
        return bytes(answer.read())


def texts(document: Any, template: str) -> list[str]:
    """Return the values that a template such as {.a.b[?(@.type=="X")].c} selects."""
    values = [document]
    for part in re.findall(r"\.(\w+)|\[\?\(@\.(\w+)==\"([^\"]*)\"\)\]|\[(\*)\]", template):
        field, key, value, every = part
        if field:
            values = [item[field] for item in values if isinstance(item, dict) and field in item]
        elif key:
            values = [item for items in values for item in items if str(item.get(key)) == value]
        elif every:
            values = [item for items in values for item in items]
    return [item if isinstance(item, str) else json.dumps(item) for item in values]


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
