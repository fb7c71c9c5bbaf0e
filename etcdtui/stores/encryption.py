"""Encrypt backups with age, so that access to a store does not reveal the cluster's secrets.

Files are encrypted to recipients (public keys). A restore needs an identity (secret key), which etcdtui does
not need for taking backups and never stores. Encrypting the same file twice gives two different results.
"""

from __future__ import annotations

import contextlib
import hashlib
import importlib
import io
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO

from etcdtui.errors import Cancelled, ConfigError, EtcdTuiError, NotAllowed, advise_extra
from etcdtui.local_files import Cancel, Landing, LocalFault, Meter, Progress, faults, room_for, sha256_of
from etcdtui.model.backups.file_names import AGE
from etcdtui.model.backups.manifest import SUFFIX, File
from etcdtui.refusals import Refusal
from etcdtui.stores.base import Item
from etcdtui.text import clean

_SECRET = "AGE-SECRET-KEY-"
HEADER = 64 * 1024  # enough for the header of a file with hundreds of recipients
_LARGEST_LIST = 1024 * 1024  # for a file of recipients or identities


class CannotDecrypt(EtcdTuiError):
    """The file is damaged, or no available identity decrypts it."""


class WrongIdentity(CannotDecrypt):
    """The file is encrypted to other recipients, and may be intact."""


@dataclass(frozen=True, slots=True)
class Recipients:
    """The recipients of encrypted files. ``fingerprint`` identifies the set of age's ``keys``."""

    mark: str
    keys: tuple[Any, ...] = field(repr=False)


def recipients_of(store: str, listed: Sequence[str], file: str | None = None) -> Recipients:
    """Load a store's recipients from its configuration and from ``file``, which has one per line.

    Both ``age1…`` keys and SSH public keys (``ssh-ed25519 …``, ``ssh-rsa …``) are accepted. In the file,
    ``#`` starts a comment. Raises ConfigError that names the store and the invalid entry, or the install
    command if pyrage is missing.
    """
    pyrage = _pyrage(f"{store} encrypts with age")
    entries = [(entry, f"{store}: age_recipients") for entry in listed]
    if file:
        entries += [(line, f"{store}: {file}, line {number}") for number, line in _lines(Path(file), store)]
    if not entries:
        raise ConfigError(f"{store}: {file or 'age_recipients'} lists no recipients.", "Add one: age1…")
    keys = tuple(_recipient(pyrage, entry.strip(), where) for entry, where in entries)
    mark = hashlib.sha256("\n".join(sorted(entry.strip() for entry, _ in entries)).encode()).hexdigest()
    return Recipients(mark[:12], keys)


def encrypt(
    source: Path,
    target: Path,
    recipients: Recipients,
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
    *,
    sha256: str | None = None,
) -> File:
    """Encrypt ``source`` to ``target`` (mode 0600) as a stream, completely or not at all.

    ``sha256`` is the known digest of ``source``. Raises NotAllowed if ``source`` does not match it or
    ``target`` exists, and also LocalFault or Cancelled.
    """
    pyrage = _pyrage("The backup must be encrypted with age")
    _room(source, target)

    def run(reader: Any, writer: Any) -> None:
        try:
            pyrage.encrypt_io(reader, writer, list(recipients.keys))
        except pyrage.EncryptError as exc:
            raise LocalFault(f"{source} cannot be encrypted: {clean(str(exc), 160)}.") from exc

    return _through(run, source, target, f"Encrypting {source.name}", progress, cancelled, sha256)


def decrypt(
    source: Path,
    target: Path,
    identity: Path,
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
    *,
    expected: tuple[int, str] | None = None,
) -> File:
    """Decrypt ``source`` to ``target`` (mode 0600), completely or not at all.

    ``identity`` is a file of identities from age-keygen, or an SSH private key without a passphrase.
    ``expected`` is the size and SHA-256 of the content. Without it, the caller compares the digest with the
    manifest.

    Raises CannotDecrypt if the identity does not match or the content is damaged or wrong, ConfigError for an
    unreadable identity, NotAllowed if ``target`` exists, LocalFault or Cancelled.
    """
    pyrage = _pyrage(f"{source.name} is encrypted with age")
    identities = _identities(pyrage, identity)
    _room(source, target)

    def run(reader: Any, writer: Any) -> None:
        try:
            pyrage.decrypt_io(reader, writer, identities)
        except (pyrage.DecryptError, OSError) as exc:
            if _is_for_others(exc):
                raise WrongIdentity(
                    f"{source} is not encrypted to the identity in {identity}.",
                    "Use another identity file: set age_identity in clusters.toml, or pass --identity FILE.",
                ) from exc
            raise CannotDecrypt(
                f"{source} cannot be decrypted because it is damaged or truncated: {clean(str(exc), 160)}.",
                "Fetch it from the store again, or take another backup.",
            ) from exc

    def right(made: File) -> None:
        if expected not in (None, (made.size, made.sha256)):
            raise CannotDecrypt(
                f"{source} does not match its manifest: its SHA-256 is {made.sha256[:16]}….",
                "Fetch it from another location, or choose another backup.",
            )

    return _through(run, source, target, f"Decrypting {source.name}", progress, cancelled, right=right)


def identities_in(path: Path) -> int:
    """Count the identities in the file, to validate it before a long task. Raises ConfigError."""
    return len(_identities(_pyrage("The backup is encrypted with age"), path))


def encrypt_sample(recipients: Recipients) -> bytes:
    """Return an empty file that is encrypted in the same way as backups."""
    return bytes(_pyrage("Backups are encrypted with age").encrypt(b"", list(recipients.keys)))


def can_open(identity: Path, head: bytes) -> bool:
    """Return whether a file is encrypted to ``identity``.

    ``header`` is the first ``MAX_HEADER_BYTES`` of the file, or all of it. Raises ConfigError for an
    unreadable identity, and CannotDecrypt for a damaged header.
    """
    pyrage = _pyrage("Backups are encrypted with age")
    identities = _identities(pyrage, identity)
    try:
        pyrage.decrypt_io(io.BytesIO(head), io.BytesIO(), identities)
    except pyrage.DecryptError as exc:
        if _is_for_others(exc):
            return False
        raise CannotDecrypt(f"An encrypted file is damaged: {clean(str(exc), 160)}.") from exc
    except OSError:
        pass  # the header was decrypted; only the content after it is truncated
    return True


def _is_for_others(error: Exception) -> bool:
    return "no matching keys" in str(error).lower()


@contextlib.contextmanager
def seal(
    recipients: Recipients,
    items: Sequence[Item],
    folder: Path,
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
) -> Iterator[Sequence[Item]]:
    """Encrypt ``items`` for upload as ``NAME.age``. The manifest stays unencrypted.

    The encrypted files are hidden files in ``directory``, and are removed when the block succeeds. If it
    fails, complete files are kept for the next attempt, because encrypting again would give different bytes
    than those already uploaded. Raises the errors of ``encrypt_file``, and NotAllowed if a file does not
    match its item.
    """
    sealed: list[Item] = []
    made: list[Path] = []
    for item in items:
        if item.name.endswith(SUFFIX):
            sealed.append(item)
            continue
        stem = f".{item.sha256[:16]}-{recipients.mark}"
        left = _left_over(item, folder, stem, cancelled)
        if left is None:
            whole = encrypt(
                item.path, folder / f"{stem}{AGE}", recipients, progress, cancelled, sha256=item.sha256
            )
            left = Item(folder / _sealed_name(stem, whole.sha256), item.name + AGE, whole.sha256)
            with faults(f"{left.path} cannot be written"):
                (folder / whole.name).rename(left.path)
        made.append(left.path)
        sealed.append(left)
    yield sealed
    for path in made:
        _remove(path)


def _left_over(item: Item, folder: Path, stem: str, cancelled: Cancel | None) -> Item | None:
    """Return an intact encrypted file left by an earlier attempt, and remove damaged ones."""
    sealed: Item | None = None
    for path in sorted(folder.glob(f"{stem}*{AGE}")):
        digest = sha256_of(path, cancelled)
        if sealed is None and path.name == _sealed_name(stem, digest):
            sealed = Item(path, item.name + AGE, digest)
        else:
            _remove(path)
    if sealed is not None and sha256_of(item.path, cancelled) != item.sha256:
        raise _changed(item.path)
    return sealed


def _sealed_name(stem: str, digest: str) -> str:
    """Return a file name that includes the digest, the only way to verify the file without the identity."""
    return f"{stem}-{digest[:16]}{AGE}"


def _remove(path: Path) -> None:
    with faults(f"{path} cannot be removed"):
        path.unlink(missing_ok=True)


def _changed(path: Path) -> NotAllowed:
    return NotAllowed(
        f"{path} has changed since it was verified: its SHA-256 does not match. It was not encrypted.",
        "Fetch the backup from the cluster again.",
        code=Refusal.FILE_CHANGED,
    )


class _Reader:
    """The input stream for age, with a checksum, progress reports and cancellation.

    age replaces exceptions with its own, so ``error`` keeps the original.
    """

    def __init__(self, file: BinaryIO, meter: Meter, stop: Cancelled, cancelled: Cancel | None) -> None:
        self._file, self._meter, self._stop, self._cancelled = file, meter, stop, cancelled
        self._done, self.digest = 0, hashlib.sha256()
        self.fault: Exception | None = None

    def read(self, size: int = -1) -> bytes:
        try:
            if self._cancelled and self._cancelled.is_set():
                raise self._stop
            block = self._file.read(size)
        except Exception as exc:
            self.fault = exc
            raise
        self.digest.update(block)
        self._done += len(block)
        self._meter.at(self._done)
        return block


class _Writer:
    """The output stream for age, which writes to a partial file and computes a checksum."""

    def __init__(self, landing: Landing) -> None:
        self._landing, self.digest = landing, hashlib.sha256()
        self.fault: Exception | None = None

    def write(self, block: bytes) -> int:
        try:
            self._landing.write(block)
        except Exception as exc:
            self.fault = exc
            raise
        self.digest.update(block)
        return len(block)

    def flush(self) -> None:
        """Do nothing, because the partial file is not buffered."""


def _through(
    run: Callable[[_Reader, _Writer], None],
    source: Path,
    target: Path,
    doing: str,
    progress: Progress | None,
    cancelled: Cancel | None,
    sha256: str | None = None,
    right: Callable[[File], None] = lambda _: None,
) -> File:
    """Stream ``source`` through ``transform`` into ``target``. ``check_result`` raises to discard it."""
    stop = Cancelled(f"{doing} was stopped.", "No partial file was left behind.")
    with faults(f"{source} cannot be read"):
        size = source.stat().st_size
        file = source.open("rb")
    with file, Landing(target) as landing:
        landing.take_up(0)
        reader, writer = _Reader(file, Meter(doing, size, progress), stop, cancelled), _Writer(landing)
        try:
            try:
                run(reader, writer)
            except Exception as exc:
                known = reader.fault or writer.fault
                if known is None:
                    raise
                with faults(f"{source} cannot be read"):
                    raise known from exc
            if sha256 not in (None, reader.digest.hexdigest()):
                raise _changed(source)
            landing.sync()
            made = File(target.name, landing.length, writer.digest.hexdigest())
            right(made)
            landing.settle()
        except BaseException:
            with contextlib.suppress(LocalFault):
                landing.discard()
            raise
    return made


def _room(source: Path, target: Path) -> None:
    with faults(f"{source} cannot be read"):
        size = source.stat().st_size
    room_for(target.parent, size)


def _pyrage(why: str) -> Any:
    try:
        return importlib.import_module("pyrage")
    except ImportError as exc:
        raise ConfigError(f"{why}, but pyrage is not installed.", advise_extra("age")) from exc


def _recipient(pyrage: Any, entry: str, where: str) -> Any:
    if entry.upper().startswith(_SECRET):  # never show or keep it
        raise ConfigError(
            f"{where}: this is an age secret key, but a public key is expected.",
            "Use the public key (age1…). It is best to replace a secret key that was stored here.",
        )
    kind = pyrage.ssh if entry.startswith("ssh-") else pyrage.x25519
    try:
        return kind.Recipient.from_str(entry)
    except (pyrage.RecipientError, ValueError) as exc:
        raise ConfigError(
            f"{where}: {clean(entry, 80)!r} is not a valid age recipient: {clean(str(exc), 120)}.",
            "Write it as age-keygen prints it (age1 and 58 letters and digits), or use an SSH public key.",
        ) from exc


def _identities(pyrage: Any, path: Path) -> list[Any]:
    try:
        content = _read(path)
    except (OSError, UnicodeDecodeError) as exc:
        reason = exc.strerror if isinstance(exc, OSError) else "it is not a text file"
        raise ConfigError(
            f"The identity file {path} cannot be read: {reason}.", "Check age_identity, or --identity."
        ) from exc
    wrong = ConfigError(
        f"{path} contains no age identity.",
        "It must hold a line AGE-SECRET-KEY-1…, as age-keygen writes it, or an SSH key without a passphrase.",
    )
    try:
        if "-----BEGIN" in content:
            return [pyrage.ssh.Identity.from_buffer(content.encode())]
        lines = [line for line in map(str.strip, content.splitlines()) if line and not line.startswith("#")]
        identities = [pyrage.x25519.Identity.from_str(line) for line in lines]
    except (pyrage.IdentityError, ValueError):
        raise wrong from None  # the message may contain the key
    if not identities:
        raise wrong
    return identities


def _lines(path: Path, store: str) -> list[tuple[int, str]]:
    try:
        numbered = enumerate(_read(path).splitlines(), 1)
    except (OSError, UnicodeDecodeError) as exc:
        said = exc.strerror if isinstance(exc, OSError) else "it is not a text file"
        raise ConfigError(f"{store}: the recipients in {path} cannot be read: {said}.") from exc
    return [(number, line) for number, line in numbered if line.strip() and not line.lstrip().startswith("#")]


def _read(path: Path) -> str:
    with path.open("rb") as file:
        return file.read(_LARGEST_LIST).decode()
