"""The Kubernetes API: its objects in etcd, the API servers' caches, and the client that etcdtui gets."""

import re
from functools import partial

import msgspec

from etcdtui import errors
from etcdtui.lab import object_store
from etcdtui.lab.api.selectors import matches_selectors
from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.object_changes import apply_merge_patch
from etcdtui.lab.object_store import (
    CSRS,
    HOST_SECRETS,
    LabApiError,
    make_already_exists_error,
)
from etcdtui.model.cluster.invariants.api_caches import (
    CacheCheck,
    CacheState,
    CacheSurvey,
    ObjectVersions,
    compare_cache,
)
from etcdtui.openshift import api_cache
from etcdtui.openshift.watches import TEST_WATCH_PATH
from etcdtui.remote.kubernetes.api_errors import ApiRequest, make_status_error
from etcdtui.remote.kubernetes.base_client import is_etcd_secret
from tests.sim.api_cache import WatchCache
from tests.sim.etcd import EtcdError
from tests.sim.log_scripts import list_operator_pods, serve_log

OVN_PODS = "pods of OVN-Kubernetes"
CLUSTER_VERSIONS, INFRASTRUCTURES, NETWORKS = "clusterversions", "infrastructures", "networks"
TOKENS = "oauthaccesstokens"
START_SECONDS = 20.0  # until a new API server answers
REQUEST_SECONDS, REQUEST_TIMEOUT = 0.01, 10.0
CACHE_RESET_SECONDS = 40.0  # until a member without a leader has ended the caches' watches
_CACHED_LIST_PATHS = (*api_cache.REVISION_PATHS, api_cache.COMPARED_OBJECTS_PATH)
_OPERATORS = ("etcds", "kubeapiservers", "kubecontrollermanagers", "kubeschedulers")
_STORED = [value for name, value in vars(object_store).items() if name.isupper() and " " not in str(value)]
_RESOURCES = {
    resource.partition(".")[0]: resource
    for resource in (
        *_STORED,
        *map(object_store.qualify_operator_resource, _OPERATORS),
        *(CLUSTER_VERSIONS, INFRASTRUCTURES, NETWORKS, "clusteroperators"),
    )
}
_NAMESPACED_RESOURCES = {
    ("openshift-ovn-kubernetes", "pods"): OVN_PODS,
    ("openshift-machine-api", "secrets"): HOST_SECRETS,
}
_PATH_PATTERN = re.compile(
    r"/apis?/(?:[\w.]+/)?(v\w+)/(?:namespaces/([\w-]+)/)?(\w+)(?:/([^/]+))?(?:/approval|/status)?"
)
_NO_OBJECTS = {}


class ObjectName(str):
    """A name in ``cluster.changes``. A Node and a BareMetalHost may share it, and differ in ``resource``."""

    resource = ""


class ObjectStore:
    """The API's objects, which etcd holds. Nobody may modify a document: they are shared, not copied."""

    def __init__(self, scheduler, etcd):
        self._scheduler, self._etcd = scheduler, etcd

    def get_all(self, resource):
        """Return the objects by name. Without quorum, raise EtcdError like every method here."""
        if not self._etcd.quorums:
            raise EtcdError("etcdserver: request timed out")
        return self._etcd.quorums[0].state.objects.get(resource, _NO_OBJECTS)

    def list(self, resource):
        return list(self.get_all(resource).values())

    def list_names(self, resource):
        return tuple(self.get_all(resource))

    def find(self, resource, name):
        return self.get_all(resource).get(name)

    def create(self, resource, document):
        name = document["metadata"]["name"]
        if name in self.get_all(resource):
            raise make_already_exists_error(resource, name)
        created_at, uid = format_timestamp(self._scheduler.now()), self._scheduler.random.randbytes(8).hex()
        metadata = {"creationTimestamp": created_at, **document["metadata"], "uid": uid}
        return self._write(resource, name, {**document, "metadata": metadata})

    def update(self, resource, name, transform):
        before = self.find(resource, name)
        if before is None:
            raise object_store.make_not_found_error(resource, name)
        after = transform(before)
        return before if after == before else self._write(resource, name, after)

    def patch(self, resource, name, patch):
        return self.update(resource, name, lambda document: apply_merge_patch(document, patch))

    def delete(self, resource, name):
        if name in self.get_all(resource):
            self._commit(
                resource, {key: value for key, value in self.get_all(resource).items() if key != name}
            )

    def _write(self, resource, name, document):
        self._etcd.quorum.require_space()
        version = str(self._etcd.quorum.state.revision + 1)
        document = {**document, "metadata": {**document["metadata"], "resourceVersion": version}}
        self._commit(resource, {**self.get_all(resource), name: document})
        return document

    def _commit(self, resource, objects):
        quorum = self._etcd.quorum
        quorum.commit(writes=1, objects={**quorum.state.objects, resource: objects})


class ApiServers:
    """The API servers behind their load balancer. A test may assign to the faults at any time."""

    def __init__(self, scheduler, hosts, etcd, release):
        self._scheduler, self._hosts, self._etcd = scheduler, hosts, etcd
        self._lists_from_cache = "cached-lists" in release.features
        self.is_ready_without_etcd = release.is_at_least("4.18")  # OpenShift drops those checks from /readyz
        self._caches = {}  # by pod
        self._leaderless_since, self.are_caches_waiting = None, False
        self.dry_run_deletions = []  # the names of their objects
        self.review_count = 0
        self._token = None  # the name of the user's token in etcd, or None if it is older than any backup
        self._is_token_expired = False
        # Faults
        self.is_external_balancer_down = False  # the cluster itself uses another one
        self.is_unreachable = self.is_hanging = False  # for etcdtui only
        self.is_down = self.is_balancer_down = False
        self.lost_requests = self.lost_responses = 0  # counts of etcdtui's next requests and writes
        # By (verb, plural): what such a request of etcdtui raises. Only the login is refused access.
        self.errors = {}

    def list_pods(self):
        started_before = self._scheduler.now() - START_SECONDS
        hosts = (host for host in self._hosts.values() if not (host.is_partitioned or host.api_fault))
        pods = (host.pods.get("kube-apiserver") for host in hosts)
        return [
            pod
            for pod in pods
            if pod and pod.stops_at is None and pod.started_at <= started_before and not pod.needs_etcd
        ]

    def has_lost_etcd(self, host):
        """Return whether the host's API server is listening, but cannot use etcd."""
        pod = host.pods.get("kube-apiserver")
        if pod is None or pod.stops_at is not None or self.is_down:
            return False
        if host.api_fault:
            return host.api_fault == "etcd port"
        return host.is_partitioned or (pod in self.list_pods() and not self._can_reach_etcd())

    @property
    def has_backend_without_etcd(self):
        return self.is_ready_without_etcd and any(map(self.has_lost_etcd, self._hosts.values()))

    @property
    def holds_up_kubelets(self):
        """Only a server that has had etcd goes on listening without it."""
        is_balanced = self.is_ready_without_etcd and not (self.is_down or self.is_balancer_down)
        return is_balanced and any(pod in self._caches for pod in self.list_pods())

    @property
    def is_up(self):
        return (
            not (self.is_down or self.is_balancer_down) and self._can_reach_etcd() and bool(self.list_pods())
        )

    def _can_reach_etcd(self):
        quorum = self._etcd.quorum
        return quorum is not None and any(host.can_serve_api_servers for host in quorum.hosts)

    def log_in(self):
        """Do what ``oc login`` does: store a new token in etcd."""
        self._etcd.settle()
        quorum = self._etcd.quorum
        self._token, self._is_token_expired = f"sha256~{self._scheduler.random.randbytes(8).hex()}", False
        token = {"metadata": {"resourceVersion": str(quorum.state.revision + 1)}}
        tokens = {**quorum.state.objects.get(TOKENS, _NO_OBJECTS), self._token: token}
        quorum.commit(writes=1, objects={**quorum.state.objects, TOKENS: tokens})

    def use_certificate(self):
        """The login becomes a client certificate, which does not depend on etcd."""
        self._token, self._is_token_expired = None, False

    def expire_token(self):
        self._is_token_expired = True

    def find_error(self):
        """Return the error of any request with the user's login now, or None."""
        is_balanced = not (self.is_balancer_down or self.is_external_balancer_down)
        has_backend = bool(self.list_pods()) or self.has_backend_without_etcd
        if error := self._find_outage("api.prod:6443", is_listening=is_balanced and has_backend):
            return error
        tokens = self._etcd.quorum.state.objects.get(TOKENS, _NO_OBJECTS)
        if self._is_token_expired or (self._token and self._token not in tokens):
            message = "The API api.prod:6443 does not accept the credentials of kubeconfig: Unauthorized."
            return errors.AuthFailed(message, "Log in again: oc login")
        return None

    def find_host_error(self, host):
        """Return the error of any request with a host's own kubeconfig now, or None."""
        if host.api_fault and self.has_lost_etcd(host):
            return errors.RequestTimedOut(f"The API on {host.name} did not respond.")
        is_listening = host.pods.get("kube-apiserver") in self.list_pods()
        return self._find_outage(f"on {host.name}", is_listening=is_listening)

    def _find_outage(self, server, *, is_listening):
        if self.is_unreachable or self.is_down or not is_listening:
            return errors.ConnectionRefused(f"The API {server} refuses the connection.")
        if self.is_hanging or not self._can_reach_etcd() or not self.list_pods():
            return errors.RequestTimedOut(f"The API {server} did not respond within {REQUEST_TIMEOUT:g} s.")
        return None

    def update_caches(self):
        """A server that is cut off from etcd keeps its cache. A new one has none until it reaches etcd."""
        running = [host.pods.get("kube-apiserver") for host in self._hosts.values()]
        self._caches = {pod: self._caches[pod] for pod in running if pod in self._caches}
        self._track_missing_leader()
        if quorum := self._etcd.quorum:
            for pod in self.list_pods():
                cache = self._caches.get(pod)
                self._caches[pod] = (
                    cache.follow(quorum.state) if cache else WatchCache.list_from(quorum.state)
                )

    def _track_missing_leader(self):
        """Caches whose watches were ended answer nothing until quorum is back.

        They keep their contents, since nothing guarantees that each of them lists again.
        """
        now = self._scheduler.now()
        if self._etcd.quorum:
            self._leaderless_since, self.are_caches_waiting = None, False
        elif any(host.is_etcd_answering for host in self._hosts.values()):
            self._leaderless_since = self._leaderless_since or now
            self.are_caches_waiting |= now - self._leaderless_since >= CACHE_RESET_SECONDS
        else:
            self._leaderless_since = None

    def find_cache(self, host):
        """Return the cache of a host's API server, or None if that does not answer on localhost."""
        self.update_caches()
        return None if self.is_down else self._caches.get(host.pods.get("kube-apiserver"))

    def find_balanced_cache(self):
        """Return the cache of the API server that the load balancer chooses, or None."""
        self.update_caches()
        return next((self._caches[pod] for pod in self.list_pods() if pod in self._caches), None)

    def survey_caches(self, accessible_hosts, *, may_sample):
        """Return what etcdtui finds when it compares the caches with etcd."""
        balanced, state, now = self.find_balanced_cache(), self._etcd.quorum.state, self._scheduler.now()
        caches = dict.fromkeys(self._hosts) | ({"": balanced} if may_sample and balanced else {})
        caches |= {host.name: self._caches.get(host.pods.get("kube-apiserver")) for host in accessible_hosts}

        def check(name, cache):
            if cache is None or self.is_down:
                return CacheCheck(name, CacheState.NOT_CHECKED, "The API server cannot be queried")
            if cache.objects is state.objects and not cache.is_stale:
                return CacheCheck(name, CacheState.CURRENT)
            return compare_cache(name, _list_versions(cache), _list_versions(state), None, now)

        return CacheSurvey(now, tuple(check(name, cache) for name, cache in caches.items()))

    def read_list(self, resource, host=None):
        source = self._etcd.quorum.state
        if self._lists_from_cache:
            source = self.find_cache(host) if host else self.find_balanced_cache()
        return list(source.objects.get(resource, _NO_OBJECTS).values())

    @property
    def stale_cache_count(self):
        self.update_caches()
        return sum(cache.is_stale for cache in self._caches.values())


def _list_versions(source):
    items = source.objects.get(object_store.CONFIG_MAPS, _NO_OBJECTS).items()
    return ObjectVersions(
        source.revision, {name: api_cache.parse_resource_version(item) for name, item in items}
    )


def list_from_cache(cache, path):
    """Return the response to one of etcdtui's lists with resourceVersion=0, or None for any other path."""
    if path not in _CACHED_LIST_PATHS:
        return None
    configmaps = cache.objects.get(object_store.CONFIG_MAPS, _NO_OBJECTS)
    items = list(configmaps.values()) if path == api_cache.COMPARED_OBJECTS_PATH else []
    return {"metadata": {"resourceVersion": str(cache.revision)}, "items": items}


class ApiReader:
    """Answers the reads of the user's login at once, as far as the API can."""

    host = None
    server = "api.prod:6443"

    def __init__(self, cluster):
        self._cluster, self._store = cluster, cluster.store

    def find_error(self, verb="", plural=""):
        return self._cluster.api.find_error() or self._cluster.api.errors.get((verb, plural))

    def get(self, path, query=(), timeout=None):
        if is_collection(path):
            return {"items": ApiReader.get_list(self, path)}
        resource, name = self._resolve("get", path)
        document = self._store.find(resource, name)
        if resource == "clusteroperators":
            document = next(
                (item for item in self._list_operators() if item["metadata"]["name"] == name), None
            )
        if document is None:
            raise errors.NotFound(f"The API has no {path}.")
        return document

    def get_list(self, path, query=(), timeout=None):
        resource, _ = self._resolve("list", path)
        if path.endswith("/openshift-etcd-operator/pods"):
            return list_operator_pods()
        if resource == "clusteroperators":
            return self._list_operators()
        items = self._cluster.api.read_list(resource, self.host)
        options = dict(query)
        if options.keys() & {"labelSelector", "fieldSelector"}:
            items = [item for item in items if matches_selectors(item, options)]
        if "limit" in options and len(items) > int(options["limit"]):
            return sorted(items, key=lambda item: item["metadata"]["name"])[: int(options["limit"])]
        return items

    def _list_operators(self):
        operators, metal = self._cluster.operators, self._cluster.metal
        items = operators.describe_cluster_operators()
        if metal.servers and "baremetal" not in operators.other_conditions:
            available = {"type": "Available", "status": str(not metal.is_operator_down)}
            items.append({"metadata": {"name": "baremetal"}, "status": {"conditions": [available]}})
        return items

    def _resolve(self, verb, path):
        """Return the resource and name of a path. Raises the error that the request gets."""
        cluster = self._cluster
        match = _PATH_PATTERN.fullmatch(path)
        if match is None or match[3] not in _RESOURCES:
            cluster.scheduler.fail_test(
                NotImplementedError(f"The simulation does not know this path: {path}")
            )
        version, _, plural, name = match.groups()
        if error := self.find_error(verb, plural):
            raise error
        resource = _RESOURCES[plural]
        if resource == CSRS and (version == "v1") != self._serves_csr_v1():
            raise errors.NotFound(f"The API has no {path}.")
        if resource == object_store.HARDWARE_DATA and not cluster.release.is_at_least("4.12"):
            raise errors.NotFound(f"The API has no {path}.")
        return _find_resource(path), name

    def _serves_csr_v1(self):
        """The API serves it from 4.6, also if the cluster was installed as 4.5."""
        cluster = self._cluster
        if "csr-v1" in cluster.release.features:
            return True
        stored = cluster.store.find(CLUSTER_VERSIONS, "version")
        return stored is not None and not stored["status"]["desired"]["version"].startswith("4.5.")


class HostApiReader(ApiReader):
    """The same for the kubeconfig of a host, whose user may do everything."""

    def __init__(self, cluster, host):
        super().__init__(cluster)
        self.host = host

    def find_error(self, verb="", plural=""):
        error = self._cluster.api.errors.get((verb, plural))
        is_about_login = isinstance(error, errors.Forbidden | errors.AuthFailed)
        return self._cluster.api.find_host_error(self.host) or (None if is_about_login else error)

    def require_ready(self):
        if error := self.find_error():
            raise error


def is_collection(path):
    match = _PATH_PATTERN.fullmatch(path)
    return match is not None and not match[4]


def _find_resource(path):
    _, namespace, plural, _ = _PATH_PATTERN.fullmatch(path).groups()
    return _NAMESPACED_RESOURCES.get((namespace, plural), _RESOURCES[plural])


class ApiClient(ApiReader):
    """etcdtui's client. Requests take time, and documents travel as JSON."""

    def get(self, path, query=(), timeout=None):
        self._send()
        if path in _CACHED_LIST_PATHS:
            self._resolve("list", TEST_WATCH_PATH)
            return list_from_cache(self._cluster.api.find_balanced_cache(), path)
        document = super().get(path)
        return _copy({"metadata": document["metadata"]} if is_etcd_secret(path) else document)

    def get_list(self, path, query=(), timeout=None):
        self._send()
        return _copy(super().get_list(path, query))

    def get_text(self, path, query, timeout=None):
        self._send()
        plural = "nodes/proxy" if "/proxy/" in path else "pods/log"
        if error := self.find_error("get", plural):
            raise error
        return serve_log(self._cluster, path, dict(query))

    def watch(self, path, since, seconds):
        self._send()
        self._resolve("watch", path)
        events = self._cluster.api.find_balanced_cache().watch(since)
        if not events:
            self._cluster.scheduler.wait(seconds)
        return events

    def post_review(self, path, body, timeout=None):
        api, request = self._cluster.api, body["spec"]["resourceAttributes"]
        api.review_count += 1
        self._send()
        if error := self.find_error("create", "selfsubjectaccessreviews"):
            raise error
        denied = [key for key, error in api.errors.items() if isinstance(error, errors.Forbidden)]
        is_denied = any(
            request["verb"] in ("*", verb) and request["resource"] in ("*", plural) for verb, plural in denied
        )
        return {"status": {"allowed": not is_denied}}

    def create(self, path, body, *, dry_run=False, strict=False):
        self._send()
        resource, _ = self._resolve("create", path)
        create = partial(self._cluster.create_object, resource, _copy(body), dry_run=dry_run, strict=strict)
        return self._write("create", path, body["metadata"]["name"], create, body, dry_run)

    def patch(self, path, body, *, dry_run=False, strict=False):
        resource, name, _ = self._read_for_change("patch", path)
        ignored_part = "spec" if path.endswith("/status") else "status"
        changes = _copy({key: value for key, value in body.items() if key != ignored_part})
        patch = partial(self._cluster.patch_object, resource, name, changes, dry_run=dry_run, strict=strict)
        return self._write("patch", path, name, patch, body, dry_run)

    def put(self, path, body):
        resource, name, current = self._read_for_change("update", path)
        if body["metadata"].get("resourceVersion") != current["metadata"]["resourceVersion"]:
            raise errors.Conflict(f"{name} has been modified.")
        return self._write(
            "put", path, name, partial(self._cluster.replace_object, resource, name, _copy(body))
        )

    def delete(self, path, body=None, *, dry_run=False):
        resource, name, current = self._read_for_change("delete", path)
        uid = current["metadata"]["uid"]
        if (body or {}).get("preconditions", {}).get("uid", uid) != uid:
            raise errors.Conflict(f"Precondition failed: {name} has another UID.")
        if dry_run:
            self._cluster.api.dry_run_deletions.append(name)
            return {}
        return self._write("delete", path, name, lambda: self._cluster.delete_object(resource, name) or {})

    def _send(self):
        cluster, api = self._cluster, self._cluster.api
        cluster.scheduler.wait(REQUEST_SECONDS)
        cluster.etcd.settle()
        if isinstance(error := self.find_error(), errors.RequestTimedOut):
            cluster.scheduler.wait(REQUEST_TIMEOUT)
            raise error
        if api.lost_requests:
            api.lost_requests -= 1
            raise errors.Unreachable("The API api.prod:6443 cannot be reached.")

    def _read_for_change(self, verb, path):
        self._send()
        resource, name = self._resolve(verb, path)
        current = self._store.find(resource, name)
        if current is None:
            raise errors.NotFound(f"The API has no {path}.")
        return resource, name, current

    def _write(self, verb, path, name, write, body=None, dry_run=False):
        try:
            result = write()
        except EtcdError as error:
            raise errors.DatabaseFull(f"The API cannot write {path}: {error}.") from error
        except LabApiError as error:
            request = ApiRequest(verb.replace("put", "replace"), path, (0, REQUEST_TIMEOUT), body, dry_run)
            status = msgspec.json.encode(error.to_document())
            raise make_status_error("api.prod:6443", "admin", request, int(error.code), status) from error
        if dry_run:
            return _copy(result)
        name = ObjectName(name)
        name.resource = _find_resource(path)
        self._cluster.record_change("API", verb, name)
        if self._cluster.api.lost_responses:
            self._cluster.api.lost_responses -= 1
            raise errors.WriteUnconfirmed(f"The API did not confirm the change of {path}.")
        return _copy(result)


def _copy(document):
    return msgspec.json.decode(msgspec.json.encode(document))
