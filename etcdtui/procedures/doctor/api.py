"""Check the login to the API, and its permissions as the server reports them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import AuthFailed, ClusterMismatch, ConfigError, EtcdTuiError, Forbidden, NotFound
from etcdtui.model.cluster.api_route import HOST_IDENTITY
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift import debug_pod, etcd_pod, machine_api
from etcdtui.openshift.permissions import (
    ACCESS_REVIEWS_PATH,
    BARE_METAL_PERMISSIONS,
    READ_PERMISSIONS,
    WRITE_PERMISSIONS,
    Permission,
    is_granted,
    list_exec_permissions,
)
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic
from etcdtui.text import format_count

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

Commands = tuple[tuple[str, ...], ...]


def check_api(config: ClusterConfig, log_in: Callable[[], ApiClient]) -> list[DoctorResult]:
    """Log in to the API, and check that the login has the permissions that etcdtui needs."""
    if config.kubeconfig is None:
        return []  # check_host_api says what that means
    cache: dict[Permission, bool] = {}

    def is_permitted(permission: Permission) -> bool:
        if permission not in cache:
            cache[permission] = is_granted(api.post_review(ACCESS_REVIEWS_PATH, permission.access_review))
        return cache[permission]

    try:
        api = log_in()
        permission_results = check_permissions(
            config, api.namespace, is_permitted, is_bare_metal=_has_bare_metal_machines(api)
        )
    except EtcdTuiError as error:
        return [_explain_api_error(error, _build_login_command(config))]
    return [DoctorResult(Topic.API, DoctorCode.OK, f"Logged in to {api.server}."), *permission_results]


def check_host_api(view: ClusterView, find_host: Callable[[], str]) -> list[DoctorResult]:
    """Check that a host's oc can stand in for the login. ``find_host`` returns a host on which it works."""
    route = view.api_route
    if not view.has_host_api:
        if route.has_login:
            return []
        message = "No kubeconfig: replace, recover and restore need the API."
        reason = "No host was found with oc and a kubeconfig." if route.allows_hosts else "host_api is false."
        remedy = "Set one in clusters.toml, or use --kubeconfig."
        return [DoctorResult(Topic.API, DoctorCode.NOT_CONFIGURED, message, remedy, details=(reason,))]
    if route.restriction:
        message = f"The hosts' oc does not stand in, because {route.restriction}."
        return [DoctorResult(Topic.API, DoctorCode.NOT_CONFIGURED, message)]
    try:
        identity = f"{HOST_IDENTITY} via {find_host()}"
    except ClusterMismatch as error:
        return [_explain_api_error(error, ())]
    except EtcdTuiError as error:
        # Beside a login, this is only a fallback, whose absence fails nothing.
        code = DoctorCode.NOT_CONFIGURED if route.has_login else DoctorCode.UNREACHABLE
        message = "The API cannot be used through the hosts' oc."
        return [DoctorResult(Topic.API, code, message, error.hint, details=(error.message,))]
    message = f"Without a working login, the API is used as {identity}."
    return [DoctorResult(Topic.API, DoctorCode.OK, message)]


def _has_bare_metal_machines(api: ApiClient) -> bool:
    try:
        return any(map(machine_api.is_bare_metal, api.get_list(machine_api.MACHINES_PATH)))
    except Forbidden, NotFound:
        return False


def check_permissions(
    config: ClusterConfig,
    namespace: str,
    is_permitted: Callable[[Permission], bool],
    *,
    is_bare_metal: bool = False,
) -> list[DoctorResult]:
    """Check that the login has the permissions for each feature. ``namespace`` is its current namespace."""
    required_by_feature: dict[str, Sequence[Permission]] = dict(READ_PERMISSIONS)
    if not config.read_only:
        required_by_feature.update(WRITE_PERMISSIONS)
        if is_bare_metal:
            required_by_feature["replace"] = (*WRITE_PERMISSIONS["replace"], *BARE_METAL_PERMISSIONS)
    if config.reach != "ssh":
        required_by_feature["status without SSH"] = list_exec_permissions(etcd_pod.NAMESPACE)
        get_etcd_pods = Permission("get", "pods", namespace=etcd_pod.NAMESPACE)
        required_by_feature["diagnose without SSH"] = (
            get_etcd_pods,
            replace(get_etcd_pods, subresource="log"),
        )
        if not config.read_only:  # one namespace that allows a debug pod is enough
            choices = [
                # The debug pod uses the etcd pod's image, and is polled until it runs.
                (
                    *debug_pod.list_permissions(pod_namespace),
                    get_etcd_pods,
                    replace(get_etcd_pods, namespace=pod_namespace),
                )
                for pod_namespace in debug_pod.list_candidate_namespaces(namespace)
            ]
            granted_choices = (choice for choice in choices if all(map(is_permitted, choice)))
            # If no namespace allows it, report what is missing in the first one.
            required_by_feature["backup without SSH"] = next(granted_choices, choices[0])
    missing_by_feature = {
        feature: [permission for permission in permissions if not is_permitted(permission)]
        for feature, permissions in required_by_feature.items()
    }
    results = [_summarise_permissions(missing_by_feature, _build_login_command(config))]
    if config.read_only:
        results.append(
            DoctorResult(
                Topic.PERMISSIONS,
                DoctorCode.NOT_CONFIGURED,
                "Read-only: procedures cannot change the cluster.",
            )
        )
    return results


def _build_login_command(config: ClusterConfig) -> Commands:
    """Build the ``oc login`` command. Without --kubeconfig, oc would log in with its default kubeconfig."""
    kubeconfig_flag = ("--kubeconfig", config.kubeconfig) if config.kubeconfig else ()
    return (("oc", "login", *kubeconfig_flag),)


def _summarise_permissions(
    missing_by_feature: Mapping[str, Sequence[Permission]], login_commands: Commands
) -> DoctorResult:
    """Return one result that lists the missing permissions and the features that need them."""
    missing = tuple(
        dict.fromkeys(
            str(permission) for permissions in missing_by_feature.values() for permission in permissions
        )
    )
    if not missing:
        return DoctorResult(Topic.PERMISSIONS, DoctorCode.OK, "The login has all required permissions.")
    return DoctorResult(
        Topic.PERMISSIONS,
        DoctorCode.PERMISSION_MISSING,
        f"The login lacks {format_count(len(missing), 'permission')}:",
        "Ask an administrator for access, or log in as one:",
        commands=login_commands,
        details=missing,
        subjects=tuple(feature for feature, permissions in missing_by_feature.items() if permissions),
    )


def _explain_api_error(error: EtcdTuiError, login_commands: Commands) -> DoctorResult:
    """Return the result for a failed login or permission query, with a remedy."""
    # Only the anonymous user is forbidden to query its own permissions.
    if isinstance(error, AuthFailed | Forbidden):
        code, message = DoctorCode.LOGIN_REFUSED, "The API does not accept the login."
    elif isinstance(error, ClusterMismatch):
        code, message = DoctorCode.BAD_CONFIGURATION, "The kubeconfig is that of another cluster."
    elif isinstance(error, ConfigError):
        code, message = DoctorCode.BAD_CONFIGURATION, "The kubeconfig cannot be used."
    else:
        code, message = DoctorCode.UNREACHABLE, "The API cannot be reached."
    remedy = error.hint
    commands: Commands = ()
    if code is DoctorCode.LOGIN_REFUSED:
        remedy, commands = "Log in again:", login_commands
    return DoctorResult(
        Topic.API, code, message, remedy, commands, details=(error.message,), blocked=(Topic.PERMISSIONS,)
    )
