"""The clusters.toml and the kubeconfig of a user whose oc is logged in to prod, the simulated cluster."""

import json

from etcdtui.config.user import get_config_path

STORE_NAME = "nas"  # it is configured if its directory exists
NEIGHBOUR = "test"  # another cluster of the same user


def make_environment(cluster, directory, *, has_neighbour):
    """Write both files below ``directory``, and return the variables that lead a command to them.

    A clusters.toml that the caller keeps beside that directory is used instead.
    """
    if get_config_path().is_relative_to(directory.parent) and get_config_path().exists():
        return {}
    home = directory / "home"
    (home / "etcdtui").mkdir(parents=True, exist_ok=True)
    neighbour = f'[clusters.{NEIGHBOUR}]\nkubeconfig = ""\ncontext = "{NEIGHBOUR}"\n' if has_neighbour else ""
    (home / "etcdtui" / "clusters.toml").write_text(neighbour + _format_entry(cluster, directory))
    (home / "kubeconfig").write_text(_format_kubeconfig())
    return {"XDG_CONFIG_HOME": str(home), "XDG_DATA_HOME": str(home), "KUBECONFIG": str(home / "kubeconfig")}


def _format_entry(cluster, directory):
    lines = [
        "[clusters.prod]",
        f"hosts = {json.dumps([f'core@{name}' for name in cluster.hosts])}",
        f'backups.directory = "{directory / "backups"}"',
        'kubeconfig = ""',
        'context = "prod"',
    ]
    if (store := directory / STORE_NAME).exists():
        lines += [
            "[[clusters.prod.stores]]",
            f'name = "{STORE_NAME}"',
            'kind = "directory"',
            f'path = "{store}"',
        ]
    return "\n".join(lines)


def _format_kubeconfig():
    """Nothing connects to these servers."""
    names = (NEIGHBOUR, "prod")
    return json.dumps(
        {
            "current-context": "prod",
            "contexts": [{"name": name, "context": {"cluster": name, "user": "me"}} for name in names],
            "clusters": [
                {"name": name, "cluster": {"server": f"https://api.{name}.invalid:6443"}} for name in names
            ],
            "users": [{"name": "me", "user": {"token": "none"}}],
        }
    )
