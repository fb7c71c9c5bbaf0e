"""The stored form of a ``ClusterView``: the evidence that the assessment reads, without its conclusions.

A change to any type in it needs a line in ``view_migration``.

The file is written from the types, so no rule may read a value that has no type. Text that leaves this
machine passes through ``redaction.py``, and API objects through ``openshift/objects/sharing.py`` before that.
"""

import json
from collections.abc import Callable
from functools import partial
from typing import Any

from etcdtui import __version__
from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.copy_readings import CopyReading
from etcdtui.model.backups.locations import Location, LocationKind, LocationView
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.api_route import ApiRoute
from etcdtui.model.cluster.invariants.api_caches import CacheSurvey
from etcdtui.model.cluster.invariants.observations import NetworkSurvey
from etcdtui.model.cluster.measurements.history import MetricHistory
from etcdtui.model.cluster.measurements.latency import ReadTimes
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.measurements.profile import AuditSample, Profile
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.model.membership.members import EndpointStatus
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.gather.typed_json import InvalidValue, JsonReader, to_json
from etcdtui.monitoring.gather.view_migration import FORMAT, upgrade_json
from etcdtui.openshift.must_gather.layout import OWN_VIEW_FILE
from etcdtui.redaction import make_redactor
from etcdtui.text import format_size, sanitize

VIEW_FILE = OWN_VIEW_FILE
MAX_VIEW_BYTES = 16 * 1024 * 1024
# These fields belong to whoever uses the view.
READER_FIELDS = ("hints", "read_only", "origin", "planned_voters", "planned_successor", "finished_successors")
_MAX_EPOCH_SECONDS = 2**33
_DAMAGED_HINT = "Copy the archive again, or gather a new one."

_NOT_SAVED = SourceFailure(Fault.NOT_SAVED, "The archive does not have it in a readable form.")
# What replaces a part that cannot be read, by its type.
_STAND_INS: dict[Any, Any] = {
    Reading: Reading(problem=_NOT_SAVED),
    Reading[EndpointStatus]: Reading(problem=SourceFailure(Fault.NOT_QUERIED, _NOT_SAVED.message)),
    Reading[ReadTimes]: Reading(),  # A problem would mean that the member is cut off.
    Reading[float]: Reading(),  # the same for the link to a host
    MemberProbeResult: MemberProbeResult(own_host_problem=_NOT_SAVED, duration=0.0),
    LocationView: LocationView(Location(LocationKind.STORE, "unknown"), Reading(problem=_NOT_SAVED)),
    # These are as if they had not been checked.
    NetworkSurvey: NetworkSurvey(),
    MetricHistory: MetricHistory(),
    tuple[CopyReading, ...]: (),
    CacheSurvey | None: None,
    Profile | None: None,
    AuditSample | None: None,
    LogReview | None: None,
    # These only say how the readings were taken.
    EndpointTransport: EndpointTransport.NONE,
    AccessMethod: AccessMethod.SSH,
    ApiRoute: ApiRoute(),
}


def encode_view(view: ClusterView) -> bytes:
    """Return the view without the secrets that its messages and log lines may quote."""
    stored = to_json(view, ClusterView, make_redactor(), READER_FIELDS)
    document = {"format": FORMAT, "etcdtui_version": __version__, "view": stored}
    return json.dumps(document, separators=(",", ":"), allow_nan=False).encode() + b"\n"


def decode_view(data: bytes, report_loss: Callable[[str], object]) -> ClusterView:
    """Read a stored view, which is outside input. Raises EtcdTuiError if nothing of it is usable."""
    document = _parse_document(data)
    version = sanitize(str(document.get("etcdtui_version", "of an unknown version")), 40)
    if document["format"] > FORMAT:
        raise EtcdTuiError(
            f"{VIEW_FILE} was written by etcdtui {version}, in a format that {__version__} cannot read.",
            "Upgrade etcdtui, or unpack the archive and read etcdtui/report.md.",
        )
    hint = _DAMAGED_HINT if version == __version__ else f"Open it with etcdtui {version}, which wrote it."
    reader = JsonReader(partial(upgrade_json, document["format"]), _STAND_INS)
    try:
        view: ClusterView = reader.read_dataclass(document.get("view"), ClusterView, ("view",), READER_FIELDS)
    except InvalidValue as error:
        raise EtcdTuiError(f"{VIEW_FILE} cannot be read: {error}.", hint) from error
    if not 0 <= view.now <= _MAX_EPOCH_SECONDS:
        raise EtcdTuiError(f"{VIEW_FILE} cannot be read: view.now is not a time.", _DAMAGED_HINT)
    for loss in dict.fromkeys(reader.losses):
        report_loss(f"A part of {VIEW_FILE} was left out: {loss}. {hint}")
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
