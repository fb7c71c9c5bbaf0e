"""A backup without the check for rollouts, which cluster-backup.sh makes through the API."""

from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

FORCED_BACKUP_NOTE = (
    "The backup is forced, so it is marked as possibly dirty: its static pods may not match its data."
)


def format_force_command() -> str:
    return format_cli_command("backup", "--force")


def build_forced_backup_script(layout: Layout, directory: str, client_url: str) -> tuple[str, ...]:
    """Return the command, without sudo. Unlike OpenShift's script, it works beside a restore pod."""
    return (
        *("sh", "-c", load_script("restore/save_current_state"), "etcdtui-save-current-state"),
        layout.resolve(layout.backup_script),
        directory,
        layout.resolve(layout.manifests),
        layout.resolve(layout.resources),
        layout.etcd_env,
        layout.common_tools,
        client_url,
    )
