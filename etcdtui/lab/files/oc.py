"""Simulates oc on a host. These commands are supported:

oc get KIND [NAME] [-n NAMESPACE] [-o json|name|jsonpath=...]
oc get --raw=PATH
oc create|replace|delete --raw=PATH -f -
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

METHOD_BY_VERB = {"get": "GET", "create": "POST", "replace": "PUT", "delete": "DELETE"}
PATH_BY_KIND = {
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


def main(kubeconfig: str, args: list[str]) -> int:
    """Parse the arguments, run the oc command, and return its exit code."""
    kubeconfig = os.environ.get("KUBECONFIG") or kubeconfig
    positional: list[str] = []
    output_format = "name"
    namespace = "openshift-etcd"
    options: dict[str, str] = {}
    rest = iter(args)
    for arg in rest:
        if arg in ("-o", "--output"):
            output_format = next(rest, "")
        elif arg.startswith("-o"):
            output_format = arg.removeprefix("-o").lstrip("=")
        elif arg in ("-n", "--namespace"):
            namespace = next(rest, "")
        elif arg == "-f":
            options["filename"] = next(rest, "")
        elif arg.startswith("--kubeconfig="):
            kubeconfig = arg.removeprefix("--kubeconfig=")
        elif arg == "--kubeconfig":
            kubeconfig = next(rest, "")
        elif arg.startswith("--"):
            name, _, value = arg.removeprefix("--").partition("=")
            options[name] = value
        else:
            positional.append(arg)
    if positional[:2] == ["adm", "wait-for-stable-cluster"]:
        stable_period = parse_duration(options.get("minimum-stable-period", "5m"))
        return wait_for_stable(kubeconfig, stable_period, parse_duration(options.get("timeout", "1h")))
    if len(positional) == 1 and positional[0] in METHOD_BY_VERB and "raw" in options:
        body = sys.stdin.buffer.read() if options.get("filename") == "-" else None
        timeout = parse_duration(options.get("request-timeout", "10s"))
        return print_raw_response(kubeconfig, options["raw"], METHOD_BY_VERB[positional[0]], body, timeout)
    if len(positional) < 2 or positional[0] != "get" or positional[1].split("/")[0] not in PATH_BY_KIND:
        print(f"error: this lab's oc only supports: oc get {'|'.join(PATH_BY_KIND)}", file=sys.stderr)
        return 1
    kind, _, name = positional[1].partition("/")  # KIND/NAME
    if not name and len(positional) > 2:  # KIND NAME
        name = positional[2]
    path = PATH_BY_KIND[kind].format(namespace=namespace)
    if name:
        path = f"{path}/{name}"
    return print_objects(kubeconfig, path, output_format)


def print_objects(kubeconfig: str, path: str, output_format: str) -> int:
    """Fetch an object or a list, print it in the requested format, and return the exit code."""
    try:
        response = fetch_json(kubeconfig, path)
    except urllib.error.HTTPError as exc:
        print(f"Error from server: {json.load(exc).get('message', exc)}", file=sys.stderr)
        return 1
    except (OSError, ValueError, KeyError) as exc:
        print(f"Unable to connect to the server: {exc}", file=sys.stderr)
        return 1
    if output_format == "json":
        print(json.dumps(response, indent=4))
    elif output_format.startswith("jsonpath="):
        template = output_format.removeprefix("jsonpath=").strip("'")
        print(" ".join(evaluate_jsonpath(response, template)), end="")
    else:
        for item in response.get("items", [response]):
            print(item["metadata"]["name"])
    return 0


def parse_duration(text: str) -> float:
    """Parse a duration such as ``1h``, ``5m`` or ``30s`` into seconds."""
    return sum(
        float(number) * {"h": 3600, "m": 60, "s": 1}[unit]
        for number, unit in re.findall(r"([\d.]+)([hms])", text)
    )


def wait_for_stable(kubeconfig: str, period: float, timeout: float) -> int:
    """Wait until every operator has been stable for ``period`` seconds.

    An operator is stable if it is available, not progressing and not degraded.
    """
    deadline = time.monotonic() + timeout
    stable_since: float | None = None
    last_printed = ""
    while True:
        try:
            unstable = [
                reason
                for item in fetch_json(kubeconfig, PATH_BY_KIND["co"])["items"]
                for reason in list_instability_reasons(item)
            ]
        except (OSError, ValueError, KeyError) as exc:
            unstable = [f"clusteroperators are not yet reported: {exc}"]
        now = time.monotonic()
        if unstable:
            stable_since = None
        elif stable_since is None:
            stable_since = now
        state = "\n".join(unstable) or "All clusteroperators are stable"
        if state != last_printed:
            last_printed = state
            print(state, flush=True)
        if stable_since is not None and now - stable_since >= period:
            return 0
        if now >= deadline:
            print("error: wait aborted: clusteroperators did not stabilize in time", file=sys.stderr)
            return 1
        time.sleep(1)


def list_instability_reasons(operator: Any) -> list[str]:
    """Return one message for each condition that keeps an operator from being stable."""
    name = operator["metadata"]["name"]
    conditions = {condition["type"]: condition for condition in operator["status"]["conditions"]}
    stable_status = {"Available": "True", "Progressing": "False", "Degraded": "False"}
    return [
        f"clusteroperators/{name}: {kind} is {conditions[kind]['status']}: {conditions[kind]['message']}"
        for kind, value in stable_status.items()
        if kind in conditions and conditions[kind]["status"] != value
    ]


def print_raw_response(kubeconfig: str, path: str, method: str, body: bytes | None, timeout: float) -> int:
    """Print the unmodified response for a path."""
    try:
        sys.stdout.buffer.write(fetch_bytes(kubeconfig, path.lstrip("/"), method, body, timeout))
    except urllib.error.HTTPError as exc:
        print(describe_response(exc.code, exc.read().decode()), file=sys.stderr)
        return 1
    except (OSError, ValueError, KeyError) as exc:
        print(describe_connection_error(getattr(exc, "reason", exc)), file=sys.stderr)
        return 1
    return 0


def describe_response(code: int, body: str) -> str:
    """Word an error response as kubectl does."""
    try:
        status = json.loads(body)
    except ValueError:
        quoted = json.dumps(body.strip())
        message = f"an error on the server ({quoted}) has prevented the request from succeeding"
        status = {"reason": "InternalError", "message": message}
    if code == 401:
        return f"error: You must be logged in to the server ({status['message']})"
    if status.get("reason") == "Invalid":
        return f"The {status['message']}" if '" is invalid' in status["message"] else "The request is invalid"
    reason = f" ({status['reason']})" if status.get("reason") else ""
    return f"Error from server{reason}: {status['message']}"


def describe_connection_error(error: object) -> str:
    if isinstance(error, ConnectionRefusedError):
        return "The connection to the server localhost was refused - did you specify the right host or port?"
    detail = "context deadline exceeded" if isinstance(error, TimeoutError) else error
    return f"Unable to connect to the server: {detail}"


def fetch_json(kubeconfig: str, path: str) -> Any:
    return json.loads(fetch_bytes(kubeconfig, path))


def fetch_bytes(
    kubeconfig: str, path: str, method: str = "GET", body: bytes | None = None, timeout: float = 10
) -> bytes:
    """Send a request with the kubeconfig's first cluster and user, bypassing any proxy."""
    with open(kubeconfig, encoding="utf-8") as file:
        config = json.load(file)
    cluster = config["clusters"][0]["cluster"]
    context = ssl.create_default_context(
        cadata=base64.b64decode(cluster["certificate-authority-data"]).decode()
    )
    request = urllib.request.Request(
        f"{cluster['server']}/{path}",
        data=body,
        method=method,
        headers={"Authorization": f"Bearer {config['users'][0]['user']['token']}"},
    )
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    )
    with opener.open(request, timeout=timeout) as response:
        return bytes(response.read())


def evaluate_jsonpath(document: Any, template: str) -> list[str]:
    """Return the values that a template such as {.a.b[?(@.type=="X")].c} selects."""
    values = [document]
    # Each part is a field (.name), a filter ([?(@.key=="value")]) or a wildcard ([*]).
    for part in re.findall(r"\.(\w+)|\[\?\(@\.(\w+)==\"([^\"]*)\"\)\]|\[(\*)\]", template):
        field, key, value, wildcard = part
        if field:
            values = [item[field] for item in values if isinstance(item, dict) and field in item]
        elif key:
            values = [item for items in values for item in items if str(item.get(key)) == value]
        elif wildcard:
            values = [item for items in values for item in items]
    return [item if isinstance(item, str) else json.dumps(item) for item in values]


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
