"""A host's oc, with which etcdtui's scripts reach that host's own API server.

The messages are those of kubectl's ``checkErr``, which does not print the HTTP status.
"""

import json
from urllib.parse import parse_qsl, urlsplit

from etcdtui import errors
from etcdtui.lab.api.selectors import select_page
from etcdtui.lab.object_store import LabApiError
from etcdtui.openshift.host_oc import NOT_STARTED_EXIT_CODE
from etcdtui.shell import load_script
from tests.sim.api import ApiClient, HostApiReader, is_collection, list_from_cache
from tests.sim.etcd import EtcdError

REFUSED = "The connection to the server localhost:6443 was refused - did you specify the right host or port?"
OC_START_SECONDS = 0.2
_MESSAGE_BY_ERROR = (
    (errors.ConnectionRefused, REFUSED),
    (errors.TimedOut, "Unable to connect to the server: context deadline exceeded"),
    (errors.NotFound, "Error from server (NotFound): {}"),
    (errors.AlreadyExists, "Error from server (AlreadyExists): {}"),
    (errors.Conflict, "Error from server (Conflict): {}"),
    (errors.InvalidObject, "The request is invalid: {}"),
    (errors.WebhookFailed, "Error from server (InternalError): {}"),
    (errors.DatabaseFull, "Error from server: etcdserver: mvcc: database space exceeded"),
    (errors.EtcdTuiError, "Unable to connect to the server: EOF"),
)


def offers_api(cluster):
    """Return whether the hosts have oc and the secret node-kubeconfigs."""
    return cluster.has_operator and cluster.release.is_at_least("4.6")


class HostApiServer(HostApiReader, ApiClient):
    """Answers the requests of a host's oc."""

    def read(self, url, seconds):
        path, query = urlsplit(url).path, dict(parse_qsl(urlsplit(url).query))
        api = self._cluster.api
        if path == "/readyz":
            if not (api.is_ready_without_etcd and api.has_lost_etcd(self.host)):
                self._send()
                self.require_ready()
            return "ok"
        if path == "/healthz/etcd":
            if api.is_ready_without_etcd and api.has_lost_etcd(self.host):
                self._time_out(seconds)
            self.require_ready()
            return "ok"
        if "watch" in query or query.get("resourceVersion") == "0":
            return self._read_cache(url, query, seconds)
        if path.endswith("/log") or "/proxy/" in path:
            return self.get_text(path, query)
        if not is_collection(path):
            return json.dumps(self.get(path))
        paging = {key: query.pop(key) for key in ("limit", "continue") if key in query}
        items, metadata = select_page(self.get_list(path, tuple(query.items())), paging)
        return json.dumps({"metadata": metadata, "items": items})

    def _time_out(self, seconds):
        self._cluster.scheduler.wait(seconds)
        raise errors.RequestTimedOut("")

    def _read_cache(self, url, query, seconds):
        """This works while etcd is stopped, but not after it has run without a leader."""
        cache = self._cluster.api.find_cache(self.host)
        if cache is None:
            raise errors.ConnectionRefused("")
        if self._cluster.api.are_caches_waiting:
            self._time_out(seconds)
        if "watch" not in query:
            document = list_from_cache(cache, url)
            if document is None:
                self._cluster.scheduler.fail_test(
                    NotImplementedError(f"The simulation has no cache for {url}")
                )
            return json.dumps(document)
        events = cache.watch(int(query["resourceVersion"]))
        if not events:
            self._cluster.scheduler.wait(float(query["timeoutSeconds"]))
        return "\n".join(map(json.dumps, events))

    def write(self, verb, url, body):
        path, query = urlsplit(url).path, dict(parse_qsl(urlsplit(url).query))
        is_dry_run = "dryRun" in query
        if verb == "create":
            result = self.create(path, body, dry_run=is_dry_run, strict="fieldValidation" in query)
        elif verb == "delete":  # with a body, the server ignores the query
            result = self.delete(path, body, dry_run="dryRun" in body)
        elif path.endswith("/approval"):
            result = self.put(path, body)
        else:
            result = self._replace(path, body, is_dry_run)
        return json.dumps(result)

    def _replace(self, path, body, is_dry_run):
        """etcdtui patches by replacing, so this has the faults of a patch and is recorded as one."""
        resource, name, current = self._read_for_change("patch", path)
        if body["metadata"].get("resourceVersion") != current["metadata"]["resourceVersion"]:
            raise errors.Conflict(f"{name} has been modified")
        ignored_part = "spec" if path.endswith("/status") else "status"
        document = {key: value for key, value in body.items() if key != ignored_part}
        if ignored_part in current:
            document[ignored_part] = current[ignored_part]

        def replace():
            return self._cluster.replace_object(resource, name, document, dry_run=is_dry_run)

        return self._write("patch", path, name, replace, body, is_dry_run)


def _describe_error(error):
    cause = error.__cause__
    if isinstance(cause, EtcdError):
        return f"Error from server: {cause}"
    if isinstance(cause, LabApiError):
        status = cause.to_document()
        if status["reason"] == "Invalid":
            return f"The request is invalid: {status['message']}"
        reason = f" ({status['reason']})" if status["reason"] else ""
        return f"Error from server{reason}: {status['message']}"
    return next(text for kind, text in _MESSAGE_BY_ERROR if isinstance(error, kind)).format(error.message)


def _run_oc(shell, marker, request):
    shell.sleep(OC_START_SECONDS)
    try:
        body, status, message = request(HostApiServer(shell.cluster, shell.host)), 0, ""
    except errors.EtcdTuiError as error:
        body, status, message = "", 1, _describe_error(error)
    shell.print(body, f"{marker} {status}", message, f"{marker} end")


def read_from_api_server(shell, kubeconfigs, marker, seconds, secrets, *urls):
    if not offers_api(shell.cluster):
        return shell.fail("oc is not installed", NOT_STARTED_EXIT_CODE)
    for url in urls:
        _run_oc(shell, marker, lambda server, url=url: server.read(url, float(seconds)))
    return 0


def write_to_api_server(shell, kubeconfigs, marker, seconds, verb, url):
    if not offers_api(shell.cluster):
        return shell.fail("oc is not installed", NOT_STARTED_EXIT_CODE)
    return _run_oc(shell, marker, lambda server: server.write(verb, url, json.loads(shell.stdin)))


SCRIPTS = {load_script("api/read"): read_from_api_server, load_script("api/write"): write_to_api_server}
