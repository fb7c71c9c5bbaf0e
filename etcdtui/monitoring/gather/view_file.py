"""The stored form of a ``ClusterView``: the evidence that the assessment reads, without its conclusions.

The names of the fields are stored, so they never change. A new field needs a default. A reader ignores fields
that it does not know, so ``FORMAT`` only rises if an older reader would misread the file.
"""

from __future__ import annotations

import json
from typing import Any

from etcdtui import __version__
from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.gather.typed_json import InvalidValue, from_json, to_json
from etcdtui.openshift.must_gather.layout import OWN_VIEW_FILE
from etcdtui.redaction import make_redactor
from etcdtui.text import format_size, sanitize

VIEW_FILE = OWN_VIEW_FILE
FORMAT = 1
MAX_VIEW_BYTES = 16 * 1024 * 1024
READER_FIELDS = ("hints", "read_only", "origin")  # They describe who opens the view.
_MAX_EPOCH_SECONDS = 2**33
_DAMAGED_HINT = "Copy the archive again, or gather a new one."


def encode_view(view: ClusterView) -> bytes:
    """Return the view without the secrets that its messages and log lines may quote."""
    stored = to_json(view, ClusterView, make_redactor(), READER_FIELDS)
    document = {"format": FORMAT, "etcdtui_version": __version__, "view": stored}
    return json.dumps(document, separators=(",", ":"), allow_nan=False).encode() + b"\n"


def decode_view(data: bytes) -> ClusterView:
    """Read a stored view, which is outside input. Raises EtcdTuiError."""
    document = _parse_document(data)
    version = sanitize(str(document.get("etcdtui_version", "of an unknown version")), 40)
    if document["format"] > FORMAT:
        raise EtcdTuiError(
            f"{VIEW_FILE} was written by etcdtui {version}, in a format that {__version__} cannot read.",
            "Upgrade etcdtui, or unpack the archive and read etcdtui/report.md.",
        )
    try:
        view: ClusterView = from_json(document.get("view"), ClusterView, READER_FIELDS)
    except InvalidValue as error:
        hint = _DAMAGED_HINT if version == __version__ else f"Open it with etcdtui {version}, which wrote it."
        field = ".".join(("view", *error.path))
        raise EtcdTuiError(f"{VIEW_FILE} cannot be read: {field} {error.reason}.", hint) from error
    if not 0 <= view.now <= _MAX_EPOCH_SECONDS:
        raise EtcdTuiError(f"{VIEW_FILE} cannot be read: view.now is not a time.", _DAMAGED_HINT)
    return view


def _parse_document(data: bytes) -> dict[str, Any]:
    if len(data) > MAX_VIEW_BYTES:
        raise EtcdTuiError(f"{VIEW_FILE} is larger than {format_size(MAX_VIEW_BYTES)}.", _DAMAGED_HINT)
    try:
        document = json.loads(data)
    except (ValueError, RecursionError) as error:
        raise EtcdTuiError(f"{VIEW_FILE} is not valid JSON.", _DAMAGED_HINT) from error
    if not isinstance(document, dict) or type(document.get("format")) is not int or document["format"] < 1:
        raise EtcdTuiError(f"{VIEW_FILE} has no format number, so etcdtui did not write it.", _DAMAGED_HINT)
    return document
