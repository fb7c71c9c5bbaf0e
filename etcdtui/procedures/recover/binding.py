"""Kubernetes's rules for binding a claim to the volume that it names. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator
from fractions import Fraction

from etcdtui.openshift.json_values import text_at, value_at
from etcdtui.procedures.recover.object_bodies import ObjectBody

_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"  # It overrides the field.
_QUANTITY_PATTERN = re.compile(r"\+?(\d{1,30}(?:\.\d{0,30})?(?:[eE][+-]?\d\d?)?)([a-zA-Z]*)")
_FACTOR_BY_SUFFIX: dict[str, int | Fraction] = {
    "": 1,
    "m": Fraction(1, 1000),
    **{letter: 1000**power for power, letter in enumerate("kMGTPE", 1)},
    **{f"{letter}i": 1024**power for power, letter in enumerate("KMGTPE", 1)},
}


def iter_binding_obstacles(claim: ObjectBody, volume: ObjectBody) -> Iterator[str]:
    """Yield each difference that would leave the claim pending or unusable."""
    # Even if such a claim is bound, pods cannot use a block device as a file system, or the reverse.
    claim_mode, volume_mode = (
        text_at(body, "spec", "volumeMode") or "Filesystem" for body in (claim, volume)
    )
    if claim_mode != volume_mode:
        yield f"has the volume mode {volume_mode} instead of {claim_mode}"
    if value_at(volume, "spec", "claimRef"):  # A volume that is reserved for the claim is bound unchecked.
        return
    request = text_at(claim, "spec", "resources", "requests", "storage")
    capacity = text_at(volume, "spec", "capacity", "storage")
    if 0 < _parse_quantity(capacity) < _parse_quantity(request):
        yield f"has {capacity} instead of {request}"
    for mode in value_at(claim, "spec", "accessModes") or ():
        if mode not in (value_at(volume, "spec", "accessModes") or ()):
            yield f"lacks the access mode {mode}"
    wanted, offered = _get_matched_settings(claim), _get_matched_settings(volume)
    for name in wanted:
        if wanted[name] != offered[name]:
            yield f'has the {name} "{offered[name]}" instead of "{wanted[name]}"'


def _get_matched_settings(body: ObjectBody) -> dict[str, str]:
    annotated_class = text_at(body, "metadata", "annotations", _CLASS_ANNOTATION)
    return {
        "class": annotated_class or text_at(body, "spec", "storageClassName"),
        "attributes class": text_at(body, "spec", "volumeAttributesClassName"),
    }


def _parse_quantity(text: str) -> Fraction:
    """Return the bytes of a size such as 1536Mi, or 0 if it is not one."""
    match = _QUANTITY_PATTERN.fullmatch(text)
    return Fraction(match[1]) * _FACTOR_BY_SUFFIX.get(match[2], 0) if match else Fraction(0)
