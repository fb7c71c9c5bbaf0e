"""The shell script that installs a nightly backup as a systemd timer, with its alert rules."""

import os
import pwd
import re
import shlex
import shutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.child_processes.etcd_binaries import find_rehearsal_binaries, parse_minor_version
from etcdtui.child_processes.processes import make_module_command
from etcdtui.cli.setup.alert_rules import RUN_TIMEOUT_HOURS, make_timer_rules
from etcdtui.cli.setup.yaml_text import format_yaml
from etcdtui.config.cluster_names import qualify_name
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.kubeconfig import list_kubeconfig_files, uses_session_token
from etcdtui.errors import ConfigError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.readiness import is_reached_over_ssh
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, DoctorState, Topic
from etcdtui.text import join_with_and

CREDENTIALS_FILE = "/etc/etcdtui.env"
# The timer must find the same keys, programs, journal and backups as its user. None of these holds a secret.
_INHERITED_VARIABLES = ("HOME", "PATH", "XDG_DATA_HOME", "XDG_STATE_HOME", "SSL_CERT_FILE")
_MAX_NAME_LENGTH = 100  # a unit's name is limited too
# These concern only a restore, or the next backup cures them.
_HARMLESS_CODES = (
    DoctorCode.SCRIPT_UNKNOWN,
    DoctorCode.HOST_UNFIT,
    DoctorCode.UPLOAD_MISSING,
    DoctorCode.WRONG_KEY,
)


@dataclass(frozen=True, slots=True)
class Machine:
    """How the timer runs etcdtui here. ``etcd_directory`` is None if no etcd could rehearse a backup."""

    user: str
    program: Sequence[str]
    config_path: Path
    environment: Mapping[str, str]
    etcd_directory: Path | None


def explain_unusable_login(config: ClusterConfig, view: ClusterView) -> str:
    """Say why the timer could not reach the cluster night after night. ``view`` was read without an agent."""
    if any(map(is_reached_over_ssh, view.hosts)):
        return ""
    if not any(host.link.read_at and not host.link.problem for host in view.hosts):
        reason = "no host can be reached without ssh-agent. Fix any failed check above"
    elif config.kubeconfig is not None and uses_session_token(config.kubeconfig, config.context):
        reason = "SSH does not work without ssh-agent, and your login token expires. Use --cronjob"
    else:
        return ""
    return (
        f"A timer would fail, because {reason}, or set identity in the entry's ssh table to a key without a "
        "passphrase."
    )


def explain_failed_checks(view: ClusterView, results: Sequence[DoctorResult]) -> str:
    """Name the failed checks that a backup needs, or return ""."""
    has_ssh = any(map(is_reached_over_ssh, view.hosts))

    def is_needed(result: DoctorResult) -> bool:
        if result.topic is Topic.PERMISSIONS:
            return not has_ssh and any(feature.startswith("backup") for feature in result.subjects)
        if result.topic is Topic.API:
            return not has_ssh
        # One host that can be reached is enough, which ``explain_unusable_login`` checks.
        return result.topic not in (Topic.SSH, Topic.EXEC) and result.code not in _HARMLESS_CODES

    failed = (result for result in results if result.state is DoctorState.FAILED and is_needed(result))
    if not (labels := list(dict.fromkeys(result.topic.label for result in failed))):
        return ""
    return (
        f"No script was printed, because a backup needs what has failed above ({join_with_and(labels)}). "
        "Fix that, and run init again."
    )


def inspect_machine(config: ClusterConfig, config_path: Path, view: ClusterView) -> Machine:
    environment = {name: os.environ[name] for name in _INHERITED_VARIABLES if os.environ.get(name)}
    if config.kubeconfig == "":
        environment["KUBECONFIG"] = os.pathsep.join(map(os.path.abspath, list_kubeconfig_files(None)))
    try:
        user = pwd.getpwuid(os.getuid()).pw_name  # USER may be that of another login, as after su
    except KeyError:
        user = str(os.getuid())
    return Machine(user, _find_program(), config_path.absolute(), environment, _find_etcd_directory(view))


def _find_program() -> list[str]:
    """Prefer this installation's launcher, whose path outlasts an upgrade."""
    for launcher in filter(None, (shutil.which("etcdtui"), sys.argv[0])):
        target = Path(os.path.realpath(launcher))
        if target.name == "etcdtui" and target.parent in Path(sys.executable).parents:
            return [os.path.abspath(launcher)]
    return make_module_command("etcdtui")


def _find_etcd_directory(view: ClusterView) -> Path | None:
    versions = [
        parse_minor_version(row.status.version) for row in assess_cluster(view).health.members if row.status
    ]
    if not versions:
        return None
    try:
        binaries = find_rehearsal_binaries(max(versions))
    except ConfigError:
        return None
    return binaries.etcd.parent.absolute() if parse_minor_version(binaries.version) >= max(versions) else None


def format_install_script(config: ClusterConfig, machine: Machine) -> str:
    """Raises ConfigError for a name or path that a unit cannot hold."""
    name = config.name
    if make_safe_name(name) != name or len(name) > _MAX_NAME_LENGTH or name.startswith("."):
        name = qualify_name(name[:_MAX_NAME_LENGTH], name)
    jobs = {"backup": ("*-*-* 02:00", ["backup", "--yes"])}
    if machine.etcd_directory is not None:
        jobs["rehearsal"] = ("Sun *-*-* 07:00", ["rehearse", "last", f"--etcd-dir={machine.etcd_directory}"])
    files: dict[str, str] = {}
    units = [f"etcdtui-{job}-{name}" for job in jobs]
    for unit, (calendar, arguments) in zip(units, jobs.values(), strict=True):
        files[f"/etc/systemd/system/{unit}.service"] = _format_service(unit, arguments, config, machine)
        files[f"/etc/systemd/system/{unit}.timer"] = _format_timer(unit, calendar)
    rules_file = f"/etc/etcdtui-{name}.rules.yml"
    rules = make_timer_rules(config.name, has_rehearsal="rehearsal" in jobs)
    files[rules_file] = format_yaml({"groups": [{"name": f"etcdtui-{name}", "rules": rules}]})
    rehearsal = "a weekly rehearsal" if "rehearsal" in jobs else "no rehearsal, for lack of a suitable etcd"
    written_files = "\n".join(f"cat > {path} <<'END'\n{text}END\n" for path, text in files.items())
    listed_files = " \\\n  ".join(files)
    links = "\n".join(f"  sudo ln -s {_get_metrics_path(unit)} ." for unit in units)
    return f"""\
#!/bin/sh
# Installs the nightly etcd backup of {name}, and takes the first one.
# It includes {rehearsal}. Run it as root.
set -eu
umask 022
for file in {listed_files}
do
  if [ -e "$file" ]; then
    echo "Nothing was installed, because $file exists. To replace it, remove it first." >&2
    exit 1
  fi
done

{written_files}
systemctl daemon-reload
systemctl enable --now {" ".join(f"{unit}.timer" for unit in units)}
cat <<'END'
For alerts, add {rules_file} to Prometheus's rule_files,
and run this in the directory of node_exporter's textfile collector:
{links}
END
for unit in {" ".join(units)}
do
  echo "Running $unit for the first time..."
  systemctl start "$unit.service"
done
echo 'The first backup is verified and stored.'
"""


def _get_metrics_path(unit: str) -> str:
    return f"/var/lib/{unit}/{unit}.prom"


def _format_service(unit: str, arguments: Sequence[str], config: ClusterConfig, machine: Machine) -> str:
    options = (f"--config={machine.config_path}", f"--cluster={config.name}")
    lines = (
        ("/usr/bin/env", *machine.program),  # SELinux keeps systemd itself from running a program in /home
        (*arguments, *options),
        (f"--metrics-file={_get_metrics_path(unit)}",),
    )
    command = " \\\n  ".join(" ".join(_quote(word.replace("$", "$$")) for word in line) for line in lines)
    environment = "".join(
        f"Environment={_quote(f'{name}={value}')}\n" for name, value in machine.environment.items()
    )
    return f"""\
[Unit]
Description={unit}
Wants=network-online.target
After=network-online.target remote-fs.target

[Service]
Type=oneshot
User={machine.user.replace("%", "%%")}
{environment}EnvironmentFile=-{CREDENTIALS_FILE}
StateDirectory={unit}
TimeoutStartSec={RUN_TIMEOUT_HOURS}h
ExecStart={command}
"""


def _format_timer(unit: str, calendar: str) -> str:
    return f"""\
[Unit]
Description=Schedule of {unit}

[Timer]
OnCalendar={calendar}
RandomizedDelaySec=10min
Persistent=true

[Install]
WantedBy=timers.target
"""


def _quote(word: str) -> str:
    """Quote a word for systemd, whose rules are not those of a shell."""
    if not word.isprintable():
        raise ConfigError(f"A systemd unit cannot hold {word!r}.", "Remove its special characters.")
    escaped = re.sub(r'["\\]', r"\\\g<0>", word.replace("%", "%%"))
    return escaped if shlex.quote(word) == word else f'"{escaped}"'
