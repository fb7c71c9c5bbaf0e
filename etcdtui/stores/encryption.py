"""Encrypt backups with age, so that access to a store does not reveal the cluster's secrets.

Files are encrypted to recipients (public keys). A restore needs an identity (secret key), which etcdtui does
not need for taking backups and never stores. Encrypting the same file twice gives two different results.
"""

import contextlib
import hashlib
import importlib
import io
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO

from etcdtui.errors import Cancelled, ConfigError, EtcdTuiError, NotAllowed, suggest_installing_extra
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import (
    CancelEvent,
    LocalFileError,
    PartialFile,
    ProgressMeter,
    TransferCallback,
    compute_sha256,
    require_free_space,
    translate_os_errors,
)
from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX, ManifestFile
from etcdtui.stores.base import UploadItem
from etcdtui.text import sanitize

_SECRET_KEY_PREFIX = "AGE-SECRET-KEY-"
MAX_HEADER_BYTES = 64 * 1024  # enough for the header of a file with hundreds of recipients
_MAX_KEY_FILE_BYTES = 1024 * 1024  # for a file of recipients or identities


class CannotDecrypt(EtcdTuiError):
    """The file is damaged, or no available identity decrypts it."""


class WrongIdentity(CannotDecrypt):
    """The file is encrypted to other recipients, and may be intact."""


@dataclass(frozen=True, slots=True)
class Recipients:
    """The recipients of encrypted files. ``fingerprint`` identifies the set of age's ``keys``."""

    fingerprint: str
    keys: tuple[Any, ...] = field(repr=False)


def load_recipients(store_name: str, configured: Sequence[str], file: str | None = None) -> Recipients:
    """Load a store's recipients from its configuration and from ``file``, which has one per line.

    Both ``age1…`` keys and SSH public keys (``ssh-ed25519 …``, ``ssh-rsa …``) are accepted. In the file,
    ``#`` starts a comment. Raises ConfigError that names the store and the invalid entry, or the install
    command if pyrage is missing.
    """
    pyrage = _import_pyrage(f"{store_name} encrypts with age")
    entries = [(entry, f"{store_name}: age_recipients") for entry in configured]
    if file:
        entries += [
            (line, f"{store_name}: {file}, line {line_number}")
            for line_number, line in _read_recipient_lines(Path(file), store_name)
        ]
    if not entries:
        raise ConfigError(f"{store_name}: {file or 'age_recipients'} lists no recipients.", "Add one: age1…")
    keys = tuple(_parse_recipient(pyrage, entry.strip(), origin) for entry, origin in entries)
    sorted_entries = sorted(entry.strip() for entry, _ in entries)
    fingerprint = hashlib.sha256("\n".join(sorted_entries).encode()).hexdigest()
    return Recipients(fingerprint[:12], keys)


def encrypt_file(
    source: Path,
    target: Path,
    recipients: Recipients,
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
    *,
    sha256: str | None = None,
) -> ManifestFile:
    """Encrypt ``source`` to ``target`` (mode 0600) as a stream, completely or not at all.

    ``sha256`` is the known digest of ``source``. Raises NotAllowed if ``source`` does not match it or
    ``target`` exists, and also LocalFileError or Cancelled.
    """
    pyrage = _import_pyrage("The backup must be encrypted with age")
    _require_disk_space(source, target)

    def transform(reader: Any, writer: Any) -> None:
        try:
            pyrage.encrypt_io(reader, writer, list(recipients.keys))
        except pyrage.EncryptError as exc:
            raise LocalFileError(f"{source} cannot be encrypted: {sanitize(str(exc), 160)}.") from exc

    return _transform_file(
        transform, source, target, f"Encrypting {source.name}", progress, cancelled, sha256
    )


def decrypt_file(
    source: Path,
    target: Path,
    identity: Path,
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
    *,
    expected: tuple[int, str] | None = None,
) -> ManifestFile:
    """Decrypt ``source`` to ``target`` (mode 0600), completely or not at all.

    ``identity`` is a file of identities from age-keygen, or an SSH private key without a passphrase.
    ``expected`` is the size and SHA-256 of the content. Without it, the caller compares the digest with the
    manifest.

    Raises CannotDecrypt if the identity does not match or the content is damaged or wrong, ConfigError for an
    unreadable identity, NotAllowed if ``target`` exists, LocalFileError or Cancelled.
    """
    pyrage = _import_pyrage(f"{source.name} is encrypted with age")
    identities = _load_identities(pyrage, identity)
    _require_disk_space(source, target)

    def transform(reader: Any, writer: Any) -> None:
        try:
            pyrage.decrypt_io(reader, writer, identities)
        except (pyrage.DecryptError, OSError) as exc:
            if _is_wrong_identity_error(exc):
                raise WrongIdentity(
                    f"{source} is not encrypted to the identity in {identity}.",
                    "Use another identity file: set age_identity in clusters.toml, or pass --identity FILE.",
                ) from exc
            raise CannotDecrypt(
                f"{source} cannot be decrypted because it is damaged or truncated: "
                f"{sanitize(str(exc), 160)}.",
                "Fetch it from the store again, or use another backup.",
            ) from exc

    def check_result(result: ManifestFile) -> None:
        if expected is not None and expected != (result.size, result.sha256):
            raise CannotDecrypt(
                f"{source} does not match its manifest: its SHA-256 is {result.sha256[:16]}….",
                "Fetch it from another location, or choose another backup.",
            )

    return _transform_file(
        transform, source, target, f"Decrypting {source.name}", progress, cancelled, check_result=check_result
    )


def count_identities(path: Path) -> int:
    """Count the identities in the file, to validate it before a long task. Raises ConfigError."""
    return len(_load_identities(_import_pyrage("The backup is encrypted with age"), path))


def encrypt_sample(recipients: Recipients) -> bytes:
    """Return an empty file that is encrypted in the same way as backups."""
    return bytes(_import_pyrage("Backups are encrypted with age").encrypt(b"", list(recipients.keys)))


def can_decrypt(identity: Path, header: bytes) -> bool:
    """Return whether a file is encrypted to ``identity``.

    ``header`` is the first ``MAX_HEADER_BYTES`` of the file, or all of it. Raises ConfigError for an
    unreadable identity, and CannotDecrypt for a damaged header.
    """
    pyrage = _import_pyrage("Backups are encrypted with age")
    identities = _load_identities(pyrage, identity)
    try:
        pyrage.decrypt_io(io.BytesIO(header), io.BytesIO(), identities)
    except pyrage.DecryptError as exc:
        if _is_wrong_identity_error(exc):
            return False
        raise CannotDecrypt(f"An encrypted file is damaged: {sanitize(str(exc), 160)}.") from exc
    except OSError:
        pass  # the header was decrypted; only the content after it is truncated
    return True


def _is_wrong_identity_error(error: Exception) -> bool:
    return "no matching keys" in str(error).lower()


@contextlib.contextmanager
def encrypt_for_upload(
    recipients: Recipients,
    items: Sequence[UploadItem],
    directory: Path,
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
) -> Iterator[Sequence[UploadItem]]:
    """Encrypt ``items`` for upload as ``NAME.age``. The manifest stays unencrypted.

    The encrypted files are hidden files in ``directory``, and are removed when the block succeeds. If it
    fails, complete files are kept for the next attempt, because encrypting again would give different bytes
    than those already uploaded. Raises the errors of ``encrypt_file``, and NotAllowed if a file does not
    match its item.
    """
    upload_items: list[UploadItem] = []
    encrypted_paths: list[Path] = []
    for item in items:
        if item.name.endswith(MANIFEST_SUFFIX):
            upload_items.append(item)
            continue
        stem = f".{item.sha256[:16]}-{recipients.fingerprint}"
        encrypted_item = _find_reusable_file(item, directory, stem, cancelled)
        if encrypted_item is None:
            encrypted_file = encrypt_file(
                item.path,
                directory / f"{stem}{ENCRYPTED_SUFFIX}",
                recipients,
                progress,
                cancelled,
                sha256=item.sha256,
            )
            encrypted_item = UploadItem(
                directory / _format_encrypted_name(stem, encrypted_file.sha256),
                item.name + ENCRYPTED_SUFFIX,
                encrypted_file.sha256,
            )
            with translate_os_errors(f"{encrypted_item.path} cannot be written"):
                (directory / encrypted_file.name).rename(encrypted_item.path)
        encrypted_paths.append(encrypted_item.path)
        upload_items.append(encrypted_item)
    yield upload_items
    for path in encrypted_paths:
        _remove_file(path)


def _find_reusable_file(
    item: UploadItem, directory: Path, stem: str, cancelled: CancelEvent | None
) -> UploadItem | None:
    """Return an intact encrypted file left by an earlier attempt, and remove damaged ones."""
    reusable: UploadItem | None = None
    for path in sorted(directory.glob(f"{stem}*{ENCRYPTED_SUFFIX}")):
        digest = compute_sha256(path, cancelled)
        if reusable is None and path.name == _format_encrypted_name(stem, digest):
            reusable = UploadItem(path, item.name + ENCRYPTED_SUFFIX, digest)
        else:
            _remove_file(path)
    if reusable is not None and compute_sha256(item.path, cancelled) != item.sha256:
        raise _make_file_changed_error(item.path)
    return reusable


def _format_encrypted_name(stem: str, digest: str) -> str:
    """Return a file name that includes the digest, the only way to verify the file without the identity."""
    return f"{stem}-{digest[:16]}{ENCRYPTED_SUFFIX}"


def _remove_file(path: Path) -> None:
    with translate_os_errors(f"{path} cannot be removed"):
        path.unlink(missing_ok=True)


def _make_file_changed_error(path: Path) -> NotAllowed:
    return NotAllowed(
        f"{path} has changed since it was verified: its SHA-256 does not match. It was not encrypted.",
        "Fetch the backup from the cluster again.",
        code=Refusal.FILE_CHANGED,
    )


class _HashingReader:
    """The input stream for age, with a checksum, progress reports and cancellation.

    age replaces exceptions with its own, so ``error`` keeps the original.
    """

    def __init__(
        self, file: BinaryIO, meter: ProgressMeter, cancel_error: Cancelled, cancelled: CancelEvent | None
    ) -> None:
        self._file, self._meter, self._cancel_error, self._cancelled = file, meter, cancel_error, cancelled
        self._bytes_read = 0
        self.digest = hashlib.sha256()
        self.error: Exception | None = None

    def read(self, size: int = -1) -> bytes:
        try:
            if self._cancelled and self._cancelled.is_set():
                raise self._cancel_error
            block = self._file.read(size)
        except Exception as exc:
            self.error = exc
            raise
        self.digest.update(block)
        self._bytes_read += len(block)
        self._meter.update(self._bytes_read)
        return block


class _HashingWriter:
    """The output stream for age, which writes to a partial file and computes a checksum."""

    def __init__(self, partial_file: PartialFile) -> None:
        self._partial_file = partial_file
        self.digest = hashlib.sha256()
        self.error: Exception | None = None

    def write(self, block: bytes) -> int:
        try:
            self._partial_file.write(block)
        except Exception as exc:
            self.error = exc
            raise
        self.digest.update(block)
        return len(block)

    def flush(self) -> None:
        """Do nothing, because the partial file is not buffered."""


def _transform_file(
    transform: Callable[[_HashingReader, _HashingWriter], None],
    source: Path,
    target: Path,
    activity: str,
    progress: TransferCallback | None,
    cancelled: CancelEvent | None,
    sha256: str | None = None,
    check_result: Callable[[ManifestFile], None] = lambda _: None,
) -> ManifestFile:
    """Stream ``source`` through ``transform`` into ``target``, completely or not at all.

    ``sha256`` is the expected digest of ``source``. ``check_result`` may raise to discard the result.
    """
    cancel_error = Cancelled(f"{activity} was stopped.", "No partial file was left behind.")
    with translate_os_errors(f"{source} cannot be read"):
        size = source.stat().st_size
        file = source.open("rb")
    with file, PartialFile(target) as partial_file:
        partial_file.resume_at(0)
        reader = _HashingReader(file, ProgressMeter(activity, size, progress), cancel_error, cancelled)
        writer = _HashingWriter(partial_file)
        try:
            try:
                transform(reader, writer)
            except Exception as exc:
                # age replaces the exceptions of its streams with its own, so raise the original.
                original_error = reader.error or writer.error
                if original_error is None:
                    raise
                with translate_os_errors(f"{source} cannot be read"):
                    raise original_error from exc
            if sha256 is not None and sha256 != reader.digest.hexdigest():
                raise _make_file_changed_error(source)
            partial_file.sync()
            result = ManifestFile(target.name, partial_file.length, writer.digest.hexdigest())
            check_result(result)
            partial_file.commit()
        except BaseException:
            with contextlib.suppress(LocalFileError):
                partial_file.discard()
            raise
    return result


def _require_disk_space(source: Path, target: Path) -> None:
    with translate_os_errors(f"{source} cannot be read"):
        size = source.stat().st_size
    require_free_space(target.parent, size)


def _import_pyrage(reason_needed: str) -> Any:
    try:
        return importlib.import_module("pyrage")
    except ImportError as exc:
        raise ConfigError(
            f"{reason_needed}, but pyrage is not installed.", suggest_installing_extra("age")
        ) from exc


def _parse_recipient(pyrage: Any, entry: str, origin: str) -> Any:
    if entry.upper().startswith(_SECRET_KEY_PREFIX):  # never show or keep it
        raise ConfigError(
            f"{origin}: this is an age secret key, but a public key is expected.",
            "Use the public key (age1…). It is best to replace a secret key that was stored here.",
        )
    key_module = pyrage.ssh if entry.startswith("ssh-") else pyrage.x25519
    try:
        return key_module.Recipient.from_str(entry)
    except (pyrage.RecipientError, ValueError) as exc:
        raise ConfigError(
            f"{origin}: {sanitize(entry, 80)!r} is not a valid age recipient: {sanitize(str(exc), 120)}.",
            "Write it as age-keygen prints it (age1 and 58 letters and digits), or use an SSH public key.",
        ) from exc


def _load_identities(pyrage: Any, path: Path) -> list[Any]:
    """Load the age identities or the SSH private key in a file. Raises ConfigError if it has none."""
    try:
        content = _read_key_file(path)
    except (OSError, UnicodeDecodeError) as exc:
        reason = exc.strerror if isinstance(exc, OSError) else "it is not a text file"
        raise ConfigError(
            f"The identity file {path} cannot be read: {reason}.", "Check age_identity, or --identity."
        ) from exc
    invalid_error = ConfigError(
        f"{path} contains no age identity.",
        "It must hold a line AGE-SECRET-KEY-1…, as age-keygen writes it, or an SSH key without a passphrase.",
    )
    try:
        if "-----BEGIN" in content:
            return [pyrage.ssh.Identity.from_buffer(content.encode())]
        lines = [line for line in map(str.strip, content.splitlines()) if line and not line.startswith("#")]
        identities = [pyrage.x25519.Identity.from_str(line) for line in lines]
    except pyrage.IdentityError, ValueError:
        raise invalid_error from None  # the original message may contain the key
    if not identities:
        raise invalid_error
    return identities


def _read_recipient_lines(path: Path, store_name: str) -> list[tuple[int, str]]:
    try:
        numbered = enumerate(_read_key_file(path).splitlines(), 1)
    except (OSError, UnicodeDecodeError) as exc:
        reason = exc.strerror if isinstance(exc, OSError) else "it is not a text file"
        raise ConfigError(f"{store_name}: the recipients in {path} cannot be read: {reason}.") from exc
    return [(number, line) for number, line in numbered if line.strip() and not line.lstrip().startswith("#")]


def _read_key_file(path: Path) -> str:
    with path.open("rb") as file:
        return file.read(_MAX_KEY_FILE_BYTES).decode()
