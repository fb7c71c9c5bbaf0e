"""Check the login to the API, and its permissions as the server reports them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import AuthFailed, ConfigError, EtcdTuiError, Forbidden
from etcdtui.openshift import debug_pod, etcd_pod
from etcdtui.openshift.rights import REVIEWS, TO_CHANGE, TO_LOOK, Right, is_granted, list_exec_rights
from etcdtui.procedures.doctor.results import Code, Result, Topic
from etcdtui.text import counted

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api import Api

Commands = tuple[tuple[str, ...], ...]


def check_api(config: ClusterConfig, log_in: Callable[[], Api]) -> list[Result]:
    if config.kubeconfig is None:
        sentence = "No kubeconfig: replace, recover and restore need the API."
        return [
            Result(Topic.API, Code.NOT_CONFIGURED, sentence, "Set one in clusters.toml, or use --kubeconfig.")
        ]
    answers: dict[Right, bool] = {}

    def may(right: Right) -> bool:
        if right not in answers:
            answers[right] = is_granted(api.review(REVIEWS, right.review))
        return answers[right]

    try:
        api = log_in()
        rights = judge_rights(config, api.namespace, may)
    except EtcdTuiError as error:
        return [_explain(error, _aim_login(config))]
    return [Result(Topic.API, Code.OK, f"Logged in to {api.server}."), *rights]


def judge_rights(config: ClusterConfig, namespace: str, may: Callable[[Right], bool]) -> list[Result]:
    """Check that the login has the permissions for each feature. ``namespace`` is its current namespace."""
    needs: dict[str, Sequence[Right]] = {**TO_LOOK, **({} if config.read_only else TO_CHANGE)}
    if config.reach != "ssh":
        needs["status without SSH"] = list_exec_rights(etcd_pod.NAMESPACE)
        etcd = Right("get", "pods", namespace=etcd_pod.NAMESPACE)
        needs["diagnose without SSH"] = (etcd, replace(etcd, subresource="log"))
        if not config.read_only:  # one namespace that allows a debug pod is enough
            choices = [
                # The debug pod uses the etcd pod's image, and is polled until it runs.
                (*debug_pod.list_rights(each), etcd, replace(etcd, namespace=each))
                for each in debug_pod.namespaces(namespace)
            ]
            needs["backup without SSH"] = next((c for c in choices if all(map(may, c))), choices[0])
    lacking = {name: [right for right in rights if not may(right)] for name, rights in needs.items()}
    results = [_sum_up(lacking, _aim_login(config))]
    if config.read_only:
        results.append(
            Result(Topic.RIGHTS, Code.NOT_CONFIGURED, "Read-only: procedures cannot change the cluster.")
        )
    return results


def _aim_login(config: ClusterConfig) -> Commands:
    """Build the ``oc login`` command. Without --kubeconfig, oc would log in with its default kubeconfig."""
    kubeconfig_flag = ("--kubeconfig", config.kubeconfig) if config.kubeconfig else ()
    return (("oc", "login", *kubeconfig_flag),)


def _sum_up(lacking: Mapping[str, Sequence[Right]], login: Commands) -> Result:
    missing = tuple(dict.fromkeys(str(right) for rights in lacking.values() for right in rights))
    if not missing:
        return Result(Topic.RIGHTS, Code.OK, "The login has all required permissions.")
    return Result(
        Topic.RIGHTS,
        Code.RIGHT_MISSING,
        f"The login lacks {counted(len(missing), 'permission')}:",
        "Ask an administrator for access, or log in as one:",
        login,
        missing,
        tuple(name for name, rights in lacking.items() if rights),
    )


def _explain(error: EtcdTuiError, login: Commands) -> Result:
    # Only the anonymous user is forbidden to query its own permissions.
    if isinstance(error, AuthFailed | Forbidden):
        code, sentence = Code.LOGIN_REFUSED, "The API does not accept the login."
    elif isinstance(error, ConfigError):
        code, sentence = Code.BAD_CONFIGURATION, "The kubeconfig cannot be used."
    else:
        code, sentence = Code.UNREACHABLE, "The API cannot be reached."
    cure, commands = ("Log in again:", login) if code is Code.LOGIN_REFUSED else (error.hint, ())
    return Result(Topic.API, code, sentence, cure, commands, (error.message,), blocked=(Topic.RIGHTS,))
