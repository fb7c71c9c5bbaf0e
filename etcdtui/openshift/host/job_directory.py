"""Describe why a host cannot keep jobs and the lock, from the state that ``jobs/space.sh`` prints."""

from etcdtui.text import sanitize

# A planned run keeps its directory, and operators see each other's lock only in the same one.
JOB_DIRECTORY_REMEDY = (
    "Make it writable with free space, or set layout.jobs for all operators and plan again."
)

_FAULTS = {"full": "is on a full disk", "unwritable": "is not writable"}


def describe_job_directory_fault(line: str) -> str:
    """Return a clause for the line "STATE DIRECTORY", or "" if the directory is usable or was not checked."""
    state, _, directory = line.partition(" ")
    return f"the job directory {sanitize(directory)} {_FAULTS[state]}" if state in _FAULTS else ""
