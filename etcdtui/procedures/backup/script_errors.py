"""Explain the error messages of cluster-backup.sh."""

import re

from etcdtui.etcd import stderr_causes
from etcdtui.model.messages.known_error import find_known_error
from etcdtui.model.messages.server_errors import SERVER_ERRORS
from etcdtui.model.messages.snapshot_errors import SAVE_ERRORS
from etcdtui.openshift.script_errors import BACKUP_SCRIPT_ERRORS
from etcdtui.procedures.backup.forced_backup import format_force_command
from etcdtui.procedures.engine.procedure import FailureExplainer
from etcdtui.text import sanitize


def make_error_explainer(host: str, directory: str, script: str) -> FailureExplainer:
    """Return a function that explains a failure of cluster-backup.sh, or returns "" for an unknown one."""

    def explain_failure(status: int, output: str) -> str:
        for pattern, template in BACKUP_SCRIPT_ERRORS:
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
        last_line = stderr_causes.find_last_error_line(output)
        if known := find_known_error((*SERVER_ERRORS, *SAVE_ERRORS), last_line):
            return f"The script on {host} exited with code {status}: “{last_line}”. {known.explanation}"
        return ""

    return explain_failure


def _extract_line_at(output: str, position: int) -> str:
    start = output.rfind("\n", 0, position) + 1
    end = output.find("\n", position)
    if end < 0:
        end = len(output)
    return sanitize(output[start:end].strip(), 200)
