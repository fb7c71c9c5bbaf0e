"""Encryption with age, so that access to a store does not reveal the cluster's secrets.

Files are encrypted to recipients (public keys). A restore needs an identity (secret key), which etcdtui does
not need for backups and never stores. Encrypting a file twice gives two different results.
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
HEADER = 64 * 1024  # bytes at the start of an encrypted file that hold its recipients, even hundreds
_LARGEST_LIST = 1024 * 1024  # maximum size of a file with recipients or identities in bytes


class CannotDecrypt(EtcdTuiError):
    """The file is damaged, or no available identity decrypts it."""


class WrongIdentity(CannotDecrypt):
    """The file is encrypted to other recipients, and may be intact."""


@dataclass(frozen=True, slots=True)
class Recipients:
    """Recipients of encrypted files. ``mark``: identifies the same set of
    recipients, ``keys``: age's own objects."""

    mark: str
    keys: tuple[Any, ...] = field(repr=False)


def recipients_of(store: str, listed: Sequence[str], file: str | None = None) -> Recipients:
    """Recipients of ``store``: those listed in its configuration, and those in ``file``, one on each line.

    Accepts ``age1…`` and SSH public keys (``ssh-ed25519 …``, ``ssh-rsa …``); in the file
    ``#`` starts a comment. Raises ConfigError with the store and the entry, or without pyrage
    with the command that installs it.
    """
    pyrage = _pyrage(f"{store} encrypts with age")
    entries = [(entry, f"{store}: age_recipients") for entry in listed]
    if file:
        entries += [(line, f"{store}: {file}, line {number}") for number, line in _lines(Path(file), store)]
    if not entries:
        raise ConfigError(f"{store}: {file or 'age_recipients'} names no recipient.", "Name one: age1…")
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
    """Encrypt to ``target``, mode 0600, completely or not at all, with little memory.

    ``sha256``: known digest of ``source``. Raises NotAllowed if ``source`` differs from it or
    ``target`` exists; LocalFault, Cancelled.
    """
    pyrage = _pyrage("The backup is to be encrypted with age")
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
    """Decrypt ``source`` to ``target``, mode 0600, completely or not at all.

    ``identity``: file with identities from age-keygen, or an SSH private key without a passphrase.
    ``expected``: size and SHA-256 of the content; without them the caller compares the digest with the
    manifest. Raises CannotDecrypt if the identity does not match or the content is damaged or wrong,
    ConfigError for an unreadable identity, NotAllowed if ``target`` exists, LocalFault, Cancelled.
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
                    "Name the file of another identity: age_identity in clusters.toml, or --identity FILE.",
                ) from exc
            raise CannotDecrypt(
                f"{source} cannot be decrypted, it is damaged or cut: {clean(str(exc), 160)}.",
                "Bring it from the store again, or take another backup.",
            ) from exc

    def right(made: File) -> None:
        if expected not in (None, (made.size, made.sha256)):
            raise CannotDecrypt(
                f"{source} holds another file than its manifest says: its SHA-256 is {made.sha256[:16]}….",
                "Take it from another place, or another backup.",
            )

    return _through(run, source, target, f"Decrypting {source.name}", progress, cancelled, right=right)


def identities_in(path: Path) -> int:
    """Number of identities in the file, to check it before a long task. Raises ConfigError."""
    return len(_identities(_pyrage("The backup is encrypted with age"), path))


def encrypt_sample(recipients: Recipients) -> bytes:
    """An empty file, encrypted as backups are."""
    return bytes(_pyrage("Backups are encrypted with age").encrypt(b"", list(recipients.keys)))


def can_open(identity: Path, head: bytes) -> bool:
    """Whether the file that begins with ``head`` (``HEADER`` bytes, or all) is encrypted to ``identity``.

    Raises ConfigError for an unreadable identity, CannotDecrypt for a damaged header.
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
        pass  # the header was opened; the content after it is cut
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
    """Encrypt ``items`` for an upload as ``NAME.age``; the manifest stays unencrypted.

    The encrypted files are hidden in ``folder`` and removed when the block succeeds. If it fails, complete
    ones are kept for the next attempt: encrypting again would give different bytes than those already
    uploaded. Raises like ``encrypt``, also NotAllowed if a file does not match its item.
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
    """An intact encrypted file left by an earlier attempt; damaged ones are removed."""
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
    """File name with the digest, which is the only way to verify an encrypted file without the identity."""
    return f"{stem}-{digest[:16]}{AGE}"


def _remove(path: Path) -> None:
    with faults(f"{path} cannot be removed"):
        path.unlink(missing_ok=True)


def _changed(path: Path) -> NotAllowed:
    return NotAllowed(
        f"{path} is not what was verified: its SHA-256 is another. It is not encrypted.",
        "Bring the backup off the cluster again.",
        code=Refusal.FILE_CHANGED,
    )


class _Reader:
    """Input of age with checksum, progress and cancellation.

    age replaces exceptions with its own; ``fault`` keeps the original.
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
    """Output of age to a partial file, with checksum."""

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
        """Nothing to do: the partial file is not buffered."""


def _through(
    run: Callable[[_Reader, _Writer], None],
    source: Path,
    target: Path,
    doing: str,
    progress: Progress | None,
    cancelled: Cancel | None,
    sha256: str | None = None,
    right: Callable[[File], None] = lambda made: None,
) -> File:
    """``right`` raises if the result must not be kept."""
    stop = Cancelled(f"{doing}: this was stopped.", "Nothing is left of it.")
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
        raise ConfigError(f"{why}, and pyrage is not installed.", advise_extra("age")) from exc


def _recipient(pyrage: Any, entry: str, where: str) -> Any:
    if entry.upper().startswith(_SECRET):  # never show or keep it
        raise ConfigError(
            f"{where}: there is a secret key of age where a public one belongs.",
            "Name the public key, age1…; a secret key that lay here is better replaced by a new one.",
        )
    kind = pyrage.ssh if entry.startswith("ssh-") else pyrage.x25519
    try:
        return kind.Recipient.from_str(entry)
    except (pyrage.RecipientError, ValueError) as exc:
        raise ConfigError(
            f"{where}: {clean(entry, 80)!r} is no recipient of age: {clean(str(exc), 120)}.",
            "Write it as age-keygen shows it, age1 and 58 letters and digits, or name an SSH public key.",
        ) from exc


def _identities(pyrage: Any, path: Path) -> list[Any]:
    try:
        content = _read(path)
    except (OSError, UnicodeDecodeError) as exc:
        reason = exc.strerror if isinstance(exc, OSError) else "it is no text"
        raise ConfigError(
            f"The identity file {path} cannot be read: {reason}.", "Check age_identity, or --identity."
        ) from exc
    wrong = ConfigError(
        f"{path} holds no identity of age.",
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
        said = exc.strerror if isinstance(exc, OSError) else "it is no text"
        raise ConfigError(f"{store}: the recipients in {path} cannot be read: {said}.") from exc
    return [(number, line) for number, line in numbered if line.strip() and not line.lstrip().startswith("#")]


def _read(path: Path) -> str:
    with path.open("rb") as file:
        return file.read(_LARGEST_LIST).decode()
