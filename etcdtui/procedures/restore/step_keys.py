"""The keys of the steps that other code of a restore refers to. They are stored, so they never change."""

from typing import Final

# Preparation
CHECK_HOSTS: Final = "check"
VERIFY: Final = "prove"
DELIVER: Final = "deliver"
FRESH_BACKUP: Final = "fresh"

# The stop
CONFIRMATION: Final = "begin"
PODS_STOPPED: Final = "stopped"

# On the recovery host
SAFETY_COPY: Final = "safe"
VERIFY_STOPPED: Final = "prove stopped"
RAISE_REVISION: Final = "raise"
SCRIPT: Final = "restore"
STOP_API_SERVERS: Final = "end api servers"
START_RESTORE_POD: Final = "start restore pod"
ETCD_STARTED: Final = "etcd"
FORMER_MEMBERS: Final = "former members"
INSTALL_USUAL_POD: Final = "usual pod"
STOP_RESTORE_POD: Final = "end restore pod"
STOP_API_SERVERS_AGAIN: Final = "end api servers again"
START_USUAL_POD: Final = "start usual pod"
START_API_SERVER: Final = "start api server"
API_STARTED: Final = "api"

MEMBERS_JOINED: Final = "members"
FORMER_NODES = "former nodes"
CHECK_WATCHES: Final = "watchers"


def name_off_confirmation(host: str) -> str:
    return f"off {host}"


def name_pod_stop(host: str, pod: str = "etcd") -> str:
    return f"stop {pod} {host}"


def name_data_move(host: str) -> str:
    return f"aside {host}"


def name_kubelet_restart(host: str) -> str:
    return f"kubelet {host}"


def name_data_return(host: str) -> str:
    return f"data {host}"


def name_manifest_return(host: str, pod: str = "etcd") -> str:
    return f"manifest {pod} {host}"
