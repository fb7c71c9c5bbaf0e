"""The error messages of OpenShift's scripts for backups and restores."""

from etcdtui.model.backups.retention import MANUAL_REMOVAL_CAUTION

# The script overwrites the host's etcdctl before it takes the snapshot, and removes its files if that fails.
ETCDCTL_BUSY_ERROR = "Text file busy"
BACKUP_SAVED_MESSAGE = "snapshot db and kube resources are successfully saved to"
UNWRITABLE_BACKUP_DIRECTORY_ADVICE = (
    "Let root write there, which an NFS share does only with no_root_squash, or set layout.backups to "
    "another directory."
)
_MISSING_POD_FILES = r"error finding static-pod-resources for the (?P<what>[\w-]+) pod"

# Patterns, with templates of what they mean
BACKUP_SCRIPT_ERRORS = (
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
        r"podman: (?:command )?not found",
        "The script found no podman on {host}. In a container or a debug pod, first run chroot /host.",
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
        "{folder} on {host} is on a read-only filesystem: “{line}”. Mount it writable, or set "
        "layout.backups to another directory.",
    ),
    (
        r"(?:(?:static_kuberesources|snapshot)_\S+:(?: Cannot open:)?|mkdir: cannot create directory .*:) "
        r"(?:[Pp]ermission denied|[Oo]peration not permitted)",
        f"{{folder}} on {{host}} is not writable: “{{line}}”. {UNWRITABLE_BACKUP_DIRECTORY_ADVICE}",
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
# Parts of a line, with a clause on what they mean
RESTORE_SCRIPT_ERRORS = {
    "This script must be run as root": "sudo did not run it as root",
    "required dependencies not found": "etcd's static pod was never installed on this host",
    "Path to the directory containing backup files is required": "the backup directory does not exist",
    "Backup integrity verification failed": "the host's own check of the snapshot failed",
    "cannot stat '/bin/etcdctl'": "it could not get its tools from etcd's image, which may have to be pulled",
    "Text file busy": "it could not update the host's etcdctl, because another program is running it",
    "is not empty, please review": "etcd's data directory contains other files, which block the restore",
    "failed to create restore pod yaml": "neither the backup nor the host has the restore pod's manifest",
}
