"""Explain the error messages of cluster-backup.sh."""

from __future__ import annotations

import re

from etcdtui.etcd import stderr_causes
from etcdtui.model.backups.retention import MANUAL_REMOVAL_CAUTION
from etcdtui.procedures.backup.forced_backup import format_force_command
from etcdtui.procedures.engine.procedure import FailureExplainer
from etcdtui.text import sanitize

# The script overwrites the host's etcdctl before it takes the snapshot, and removes its files if that fails.
ETCDCTL_BUSY_ERROR = "Text file busy"
_MISSING_POD_FILES = r"error finding static-pod-resources for the (?P<what>[\w-]+) pod"

_KNOWN_ERRORS = (
    (
        r"sudo: .*password is required|sudo: .*not allowed|is not in the sudoers",
        "sudo on {host} refused to run the script: “{line}”. Give the login user passwordless sudo there.",
    ),
    (
        r"This script must be run as root",
        "The script on {host} was not run as root. Check the configured sudo (layout.sudo).",
    ),
    (
        r"required dependencies not found",
        "The script cannot find etcd on {host}: etcd.env or etcd-common-tools is missing. Take the "
        "backup on a host where the etcd pod is running.",
    ),
    (
        r"Currently the (?P<what>\S+) operator is progressing",
        "The {what} operator is rolling out a change, so the script refused to run and wrote nothing. "
        "Wait for the rollout to finish and try again.",
    ),
    (
        r"Could not find the status of the (?P<what>[\w-]+)",
        "The script could not get the status of the {what} operator, so it refused to run and wrote nothing. "
        "The API is not answering on {host}. To back up without it, run: {force}",
    ),
    (
        r"[Bb]ackup integrity verification failed",
        "The script found that the snapshot it had saved on {host} was corrupted, and removed both "
        "files. Take the backup on another host, and check the disk of this one.",
    ),
    (
        ETCDCTL_BUSY_ERROR,
        "Another program on {host} is running etcdctl or etcdutl, so the script could not update them and "
        "wrote no backup. Try again when it has finished, or take the backup on another host.",
    ),
    (
        r"[Nn]o space left on device|[Dd]isk quota exceeded",
        "The disk of {folder} on {host} is full. The partial backup is unusable. Remove old backups there, "
        f"then try again. {MANUAL_REMOVAL_CAUTION}",
    ),
    (
        r"[Ff]ile too large",
        "The file is too large for {folder} on {host}: “{line}”. The partial backup is unusable. Choose "
        "another directory (layout.backups).",
    ),
    (
        r"File size limit exceeded",
        "A limit on the size of files stopped the script on {host}, so there is no backup. Raise root's "
        "limit there (ulimit -f), or take the backup on another host.",
    ),
    (
        r"[Rr]ead-only file system",
        "{folder} on {host} is on a read-only filesystem: “{line}”.",
    ),
    (
        r"{script}: (?:command not found|No such file|not found|Permission denied)",
        "{script} cannot be run on {host}: “{line}”.",
    ),
    (
        _MISSING_POD_FILES,
        "The script cannot find the files of the static pod {what} on {host}. Take the backup on another "
        "host. After a restore, wait until the operator has redeployed that pod.",
    ),
    (
        r"error finding manifests for the (?P<what>[\w-]+) pod",
        "The static pod {what} is not in the manifests on {host}, so the script stopped. Take the backup "
        "on another host.",
    ),
)


def make_error_explainer(host: str, directory: str, script: str) -> FailureExplainer:
    """Return a function that explains a failure of cluster-backup.sh, or returns "" for an unknown one."""

    def explain_failure(status: int, output: str) -> str:
        for pattern, template in _KNOWN_ERRORS:
            match = re.search(pattern.replace("{script}", re.escape(script)), output)
            if match:
                return template.format(
                    host=host,
                    folder=directory,
                    force=format_force_command(),
                    script=script,
                    line=_extract_line_at(output, match.start()),
                    what=match.groupdict().get("what", ""),
                )
        problem = stderr_causes.find_cause(output)
        if problem is not None:
            return (
                f"The script on {host} exited with code {status}: {problem.message}. Its last output was "
                f"“{stderr_causes.find_last_error_line(output)}”."
            )
        return ""

    return explain_failure


def _extract_line_at(output: str, position: int) -> str:
    start = output.rfind("\n", 0, position) + 1
    end = output.find("\n", position)
    if end < 0:
        end = len(output)
    return sanitize(output[start:end].strip(), 200)
