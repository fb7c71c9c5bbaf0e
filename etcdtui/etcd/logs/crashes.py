"""Tells from where and when etcd died whether its data, its host or etcd itself is at fault.

The words of a crash do not tell: a missing snapshot or an undecodable value is damage while etcd opens its
own files, and a race once it runs. So the stack and the log before it give the phase, and the message only
says what kind of failure it was.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.etcd.logs import catalogue
from etcdtui.etcd.logs.catalogue import Symptom
from etcdtui.etcd.logs.go_stack import Stack, parse_stack
from etcdtui.model.cluster.probes.probe import CrashPhase, CrashSite
from etcdtui.text import sanitize

MAX_OPENING_SECONDS = 900.0  # a run that lasted longer had opened its files

# Where: these match the functions of a stack.
_BOOTSTRAP_PATTERN = re.compile(r"etcdserver\.(NewServer|bootstrap|restartNode)")
_APPLY_PATTERN = re.compile(r"EtcdServer\)\.apply(All|Snapshot|Entr|ConfChange|$)|[uU]berApplier")
_RUNNING_PATTERN = re.compile(
    r"^(grpc|v3rpc|http|rafthttp|txn|schedule)\.|\(\*(EtcdServer|raftNode|applier\w+)\)|\)\.(run|runLoop)$"
    r"|syncWatchers|kvsToEvents|[dD]efrag|scheduleCompaction"
)
_BBOLT_PATTERN = re.compile(r"(b?bolt|common|freelist)\.")
_DECODING_PATTERN = re.compile(r"(b?bolt|common|freelist|backend|mvcc|wal|snap|raft|\w+pb)\.")
_STARTING_PATTERN = re.compile(
    r"^etcdmain\.|^embed\.StartEtcd|\.(new|open)Backend|bolt\.Open|freepages|checkBucket|^mvcc\..*restore"
)

# When: these match the messages of the log, and the file that zap names for each.
_NEW_RUN_PATTERN = re.compile(r"starting an etcd server|etcdmain: etcd Version")
_OPENING_MESSAGE_PATTERN = re.compile(
    r"already initialized|opened backend db|recovered .*store|restore compact|restarting (local )?member"
    r"|discovery failed|bootstrap failed|recover(ing)? (v3 )?backend|(open|read) (wal|database)|freepages: ",
    re.IGNORECASE,
)
_RUNNING_MESSAGE_PATTERN = re.compile(
    r"^(rafthttp|v3rpc)[/:]|starting (etcd )?server|serve client requests|serving (client|peer)|publish"
    r"|elected leader|took too long|slow fdatasync|applying snapshot|defragment|finished scheduled compaction"
)

# What: these match the messages of a crash.
_FILE_SYSTEM_ERROR_PATTERN = re.compile(
    r"invalid argument|operation not supported|function not implemented|no such device|bad message"
    r"|stale (nfs )?file handle|device or resource busy|endpoint is not connected|cross-device link",
    re.IGNORECASE,
)
# Go words the failure of any system call as "operation target: reason".
_OUTSIDE_ERROR_PATTERN = re.compile(
    r"\b[a-z]+ /\S+( /\S+)?: |\b(listen|accept|dial|read|write) (tcp|udp|unix)|x509: |tls: "
    r"|temporarily unavailable|newosproc|thread exhaustion"
)
# bbolt and the WAL pass some of them on with only the reason.
_ERRNO_PATTERN = re.compile(
    r"connection (timed out|refused|reset)|caused connection abort|broken pipe"
    r"|(host|network) is (down|unreachable)"
    r"|no route to host|structure needs cleaning|disk quota exceeded|file too large|remote i/o error"
    r"|interrupted system call|no (data|buffer space) available|no medium found|link has been severed"
    r"|operation not permitted|bad address|invalid exchange|timer expired|errno \d",
    re.IGNORECASE,
)
# These may come from the host, from whoever deleted a file or sent a signal, or from etcd.
_AMBIGUOUS_ERROR_PATTERN = re.compile(r"no such file|bad file descriptor|closed network connection|SIGQUIT")
_SETTING_PATTERN = re.compile(
    r"(?<![\w-])--[a-z]+-[a-z]|\bETCD_[A-Z]|initial cluster configuration|\bURL (scheme|address|must)"
)
_RUNTIME_ERROR_PATTERN = re.compile(
    r"runtime error: |unexpected fault address|concurrent map |(closed|nil) channel|nil map|: sync: "
    r"|interface conversion|stack overflow"
)
_WILD_READ_PATTERN = re.compile(r"unexpected fault address|(index|bounds|len|cap) out of range")
# etcd's storage checked what it read, and found it wrong.
_FAILED_CHECK_PATTERN = re.compile(
    r"crc mismatch|checksum|invalid database|all reachable pages|\bwal(pb)?: (?!failed|cannot)"
    r"|cannot be repaired|state\.commit \d+ is out of range"
)
# bbolt read a page, and it was not what it should be.
_BAD_PAGE_PATTERN = re.compile(
    r"Page expected to be|unexpected type/flags|invalid (page type|freelist page|meta pages)"
    r"|non-freelist page|read: zero-length"
)
# bbolt walks the file in these functions, before etcd has used it.
_FILE_CHECK_PATTERN = re.compile(r"b?bolt\.(Open$|.*\.(freepages|check|recursivelyCheck))")
_MISUSE_PATTERN = re.compile(r"tx closed|managed tx|tx not writable|database not open")
# What bbolt keeps in memory is inconsistent. A race in etcd does that to a sound file too.
_PAGE_ACCOUNTING_PATTERN = re.compile(
    r"\b([Pp]ages?|pgid)\b(?! not found| size)|freelist\b(?![ -]type)|circular dependency"
)
_BAD_CONTENT_PATTERN = re.compile(
    r"unmarshal|proto: |corrupt|version mismatch|is out of range|unexpected (EOF|smaller)|too small"
    r"|none as id|\bsnap: |recover(ing)? (v3 )?backend"
)
# A read of a key found something other than the index promised, which a damaged file explains too.
_KEY_READ_PATTERN = re.compile(r"mvcc\..*([rR]ange|storeTxn)")
_BAD_KEY_PATTERN = re.compile(r"unmarshal|(find|found) rev")
# Which files: these match both the functions and the messages.
_LOG_FILES_PATTERN = re.compile(r"\bwal(pb)?\b|^raft\.|state\.commit|discovery failed: proto: ", re.I | re.M)
_DATABASE_PATTERN = re.compile(
    r"^(b?bolt|backend|mvcc|mvccpb|snap|lease|schema|membership|v2store)[./:]|\b(mvcc|snap): "
    # The names of settings contain "backend" and "freelist" too, so only etcd's own phrases count.
    r"|/backend\.go|(open|invalid) database|database (snapshot )?file|recover(ing)? (v3 )?backend"
    r"|snapshot backend|freepages|invalid freelist page|\b[Pp]age (\d|expected)|crc mismatch",
    re.MULTILINE,
)


@dataclass(frozen=True, slots=True)
class Crash:
    """The evidence about the end of one run."""

    message: str  # all lines of the crash
    stack_text: str = ""
    caller: str = ""  # the source file and line that zap names
    is_opening: bool = False  # the log shows the start of the run
    has_run: bool = False  # the log or the length of the run shows that it got past opening its files
    was_stopping: bool = False


def read_progress(messages: Iterable[str]) -> tuple[bool, bool]:
    """Return whether the messages show the start of a run, and whether they show it running afterwards."""
    is_opening = has_run = False
    for message in messages:
        if _NEW_RUN_PATTERN.search(message):
            is_opening, has_run = True, False
        elif _RUNNING_MESSAGE_PATTERN.search(message):
            has_run = True
        elif _OPENING_MESSAGE_PATTERN.search(message):
            is_opening = True
    return is_opening, has_run


def judge_crash(crash: Crash) -> tuple[Symptom | None, CrashSite]:
    """Return what the crash shows, or None if it allows several explanations, and where it happened."""
    stack = parse_stack(crash.stack_text)
    site = CrashSite(_find_phase(crash, stack), sanitize(stack.place or crash.caller, 120))
    subject = "\n".join((*stack.functions, crash.caller, crash.message))
    is_in_log = _LOG_FILES_PATTERN.search(subject) is not None
    is_in_storage = is_in_log or _DATABASE_PATTERN.search(subject) is not None
    if _FILE_SYSTEM_ERROR_PATTERN.search(crash.message):
        return (catalogue.FILE_OPERATION_REFUSED if is_in_storage else None), site
    if _AMBIGUOUS_ERROR_PATTERN.search(crash.message):
        return None, site
    if _OUTSIDE_ERROR_PATTERN.search(crash.message):
        return catalogue.OUTSIDE_ERROR, site
    is_running = site.phase not in (CrashPhase.STARTING, CrashPhase.UNKNOWN)
    if (is_running or is_in_storage) and _ERRNO_PATTERN.search(crash.message):
        return catalogue.OUTSIDE_ERROR, site
    if is_running:
        return _judge_running_crash(crash, site), site
    if site.phase is CrashPhase.STARTING and _SETTING_PATTERN.search(crash.message):
        return catalogue.INVALID_SETTING, site
    if not is_in_storage:
        is_bug = site.place and _RUNTIME_ERROR_PATTERN.search(crash.message)
        return (catalogue.ETCD_BUG if is_bug else None), site
    if site.phase is CrashPhase.STARTING:
        site = CrashSite(CrashPhase.OPENING, site.place)
    if not _shows_damage(crash, site, stack):
        if _MISUSE_PATTERN.search(crash.message):
            return catalogue.ETCD_BUG, site
        return (catalogue.DATABASE_PANIC if _BBOLT_PATTERN.match(site.place) else None), site
    return (catalogue.DAMAGED_LOG if is_in_log else catalogue.DAMAGED_DATABASE), site


def _find_phase(crash: Crash, stack: Stack) -> CrashPhase:
    def has_function(pattern: re.Pattern[str]) -> bool:
        return any(map(pattern.search, stack.functions))

    if has_function(_BOOTSTRAP_PATTERN):
        return CrashPhase.STARTING
    if crash.was_stopping:
        return CrashPhase.STOPPING
    if has_function(_APPLY_PATTERN):
        return CrashPhase.APPLYING
    # The code that opens a database also runs for a snapshot from the leader, and in a defragmentation.
    if crash.has_run or has_function(_RUNNING_PATTERN):
        return CrashPhase.SERVING
    is_main_goroutine = re.search(r"^goroutine 1 ", crash.stack_text, re.MULTILINE)
    is_logged = crash.is_opening or _OPENING_MESSAGE_PATTERN.search(crash.message)
    if has_function(_STARTING_PATTERN) or is_main_goroutine or is_logged:
        return CrashPhase.STARTING
    return CrashPhase.SERVING if stack.place else CrashPhase.UNKNOWN


def _shows_damage(crash: Crash, site: CrashSite, stack: Stack) -> bool:
    """Return whether etcd, before it ran, read its own files and found them wrong."""
    if _FAILED_CHECK_PATTERN.search(crash.message) or _BAD_PAGE_PATTERN.search(crash.message):
        return True
    # A running etcd reports these too, so they count only if it is known to have been opening its files.
    if site.phase is not CrashPhase.OPENING:
        return False
    if _BBOLT_PATTERN.match(site.place) and not any(map(_FILE_CHECK_PATTERN.match, stack.functions)):
        return False
    if _WILD_READ_PATTERN.search(crash.message):
        return _DECODING_PATTERN.match(site.place) is not None
    return _BAD_CONTENT_PATTERN.search(crash.message) is not None


def _judge_running_crash(crash: Crash, site: CrashSite) -> Symptom | None:
    """No request and no entry should be able to end an etcd that has opened its files."""
    if site.phase is CrashPhase.STOPPING and _RUNTIME_ERROR_PATTERN.search(crash.message):
        return catalogue.ETCD_BUG  # something used what had already been closed
    if "SIGBUS" in crash.stack_text:
        return None  # a mapped file could not be read
    is_in_bbolt = _BBOLT_PATTERN.match(site.place)
    if is_in_bbolt or not site.place:
        if _BAD_PAGE_PATTERN.search(crash.message) or "all reachable pages" in crash.message:
            return catalogue.BAD_PAGE
        if _PAGE_ACCOUNTING_PATTERN.search(crash.message):
            return catalogue.DATABASE_PANIC
    # bbolt trusts the offsets in a page, so a damaged one leads to a wild read, but not to a nil pointer.
    if is_in_bbolt and _WILD_READ_PATTERN.search(crash.message):
        return catalogue.DATABASE_PANIC
    if _FAILED_CHECK_PATTERN.search(crash.message) or not site.place:
        return None
    if _KEY_READ_PATTERN.match(site.place) and _BAD_KEY_PATTERN.search(crash.message):
        return None
    return catalogue.ETCD_BUG
