"""The errors of saving, checking and restoring a snapshot with etcdctl and etcdutl.

Source: etcd 3.4 to 3.6, ``v3_snapshot.go`` and ``snapshot_command.go``.
"""

from etcdtui.model.messages.known_error import KnownError

_VERIFY = ("verify", "FILE")
_VERIFY_ANOTHER = "Do not skip the check. Keep the file, and check another copy or another backup:"
_CHECK_TARGET = "Check that the directory exists, is writable and has free space. The error names the reason."

SAVE_ERRORS = (
    KnownError(
        "snapshot must be requested to one selected node",
        "a snapshot is taken from one member, but several endpoints were given",
        "In an etcd pod, ETCDCTL_ENDPOINTS lists all members. Nothing was saved.",
        "Set ETCDCTL_ENDPOINTS to one healthy member for that command, or use cluster-backup.sh.",
    ),
    KnownError(
        r"sha256 checksum not found \[bytes",
        "the snapshot arrived without its checksum, so it was not saved",
        "Usually the transfer ended early, as when the member restarts.",
        "Check that the member is healthy, and save the snapshot again.",
    ),
    KnownError(
        r"could not open .{1,200}?\.part ?\(|could not rename .{1,200}?\.part to",
        "the snapshot's file could not be created, so nothing was saved",
        step=_CHECK_TARGET,
    ),
    KnownError(
        "could not (?:write|fsync) snapshot|Error: could not close file descriptor",
        "the snapshot could not be received or written to its end, so nothing was saved",
        "Usually the disk is full, or the connection to the member was lost.",
        "Check the free space and the member's health, and save the snapshot again.",
    ),
)
SNAPSHOT_ERRORS = (
    *SAVE_ERRORS,
    KnownError(
        "snapshot missing hash but --skip-hash-check",
        "the file has no checksum at its end, so it was not restored",
        "Either it was cut short in a copy, or it is a member's database file and not a saved snapshot.",
        "Do not skip the check until you know which. To read all of the file, run:",
        arguments=_VERIFY,
    ),
    KnownError(
        r"expected sha256 \[",
        "the snapshot does not match its checksum, so it was not restored",
        "It was damaged or changed after it was saved, usually in a copy.",
        _VERIFY_ANOTHER,
        arguments=_VERIFY,
    ),
    KnownError(
        "snapshot file integrity check failed|cannot get hash of bucket|Error: nil bucket:"
        "|cannot (?:hash bucket (?:key|name)|parse revision key|unmarshal value, key):"
        "|error during bucket key iteration|Error: cannot write (?:to )?bucket",
        "the database in the file is damaged",
        "Usually the copy is incomplete, or was made from the file of a running member.",
        _VERIFY_ANOTHER,
        arguments=_VERIFY,
    ),
    KnownError(
        # After a comma, it is a field of etcd's log, and about the member's own database.
        "(?<![,{])Error: (?:invalid database|file size too small)",
        "the file is not a whole etcd database",
        "Usually it is another file, such as the archive beside the snapshot, or is compressed or cut short.",
        "To see what the file is, run:",
        arguments=_VERIFY,
    ),
    KnownError(
        "data-dir .{1,200}? not empty or could not be read|Error: (?:data|wal)-dir .{1,200}? exists",
        "the directory to restore into is already in use, so nothing was restored",
        "It holds a member's data, which may be newer than the snapshot, or the result of an earlier try.",
        "Do not delete it. See what it holds, and whether etcd is running on it.",
    ),
    KnownError(
        "--mark-compacted required if",
        "--bump-revision and --mark-compacted work only together, so nothing was restored",
        step="Check the options of the command.",
    ),
    KnownError(
        "snapshot (?:save expects|(?:restore|status) requires exactly) one argument",
        "the command takes exactly one file, so it did nothing",
        "Usually a variable was empty, or a pattern matched several files.",
        "Check the arguments of the command.",
    ),
    KnownError(
        "couldn't find local name .{1,100}? in the initial cluster"
        "|initial cluster .{1,300}? has duplicate url"
        "|--initial-(?:cluster|advertise-peer-urls) has .{1,300}? but missing from"
        "|failed to resolve .{1,200}? to match --initial-cluster|initial cluster unset and no discovery",
        "the member's name or peer URL does not agree with --initial-cluster",
        "etcd makes the same check when it starts without data.",
        "Compare --name, --initial-advertise-peer-urls and --initial-cluster.",
    ),
    KnownError(
        "Deprecated: Use etcdutl snapshot",
        "this command is moving from etcdctl to etcdutl",
        "That is only a notice, which etcdctl 3.5 prints before it runs the command.",
        "Nothing needs doing about it.",
        is_harmless=True,
    ),
)
