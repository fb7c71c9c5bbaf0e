"""Facts of the API for tests. A field of the operator's status or the version can be named directly."""

from dataclasses import fields, replace

from etcdtui.model.cluster.platform_facts import ApiPart, EtcdOperatorFacts, PlatformFacts, VersionFacts
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.monitoring.api_reader import ApiReadings

_EMPTY = PlatformFacts((), (), None, (), None, (), (), (), (), None, None, None)


def make_platform_facts(**values):
    """Return an API that has answered in full, and has nothing but these values."""
    return change_facts(_EMPTY, **values)


def change_facts(facts, **changes):
    for name, kind in (("etcd_operator", EtcdOperatorFacts), ("version", VersionFacts)):
        keys = [
            f.name for f in fields(kind) if f.name in changes and not isinstance(changes[f.name], Unknown)
        ]
        if keys:
            changes[name] = replace(getattr(facts, name) or kind(), **{key: changes.pop(key) for key in keys})
    return replace(facts, **changes)


def with_facts(view, **changes):
    return replace(view, api=replace(view.api, value=change_facts(view.api.value, **changes)))


def without_parts(view, *parts, reason=UnknownReason.PENDING):
    """Return the view of an API that has not shown these parts."""
    facts = view.api.value.without_parts({part: Unknown(part.subject, reason) for part in parts})
    return replace(view, api=replace(view.api, value=facts))


def read_platform_facts(get_list, get, now=0.0):
    """Read all parts, one after the other."""
    readings = ApiReadings(lambda: now)
    for part in ApiPart:
        readings.read(part, get_list, get)
    return readings.combine()
