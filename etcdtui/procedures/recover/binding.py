"""Kubernetes's rules for binding a claim to the volume that it names. No I/O."""

from collections.abc import Iterator

from etcdtui.openshift.json_values import text_at, value_at
from etcdtui.procedures.recover.object_bodies import ObjectBody
from etcdtui.remote.kubernetes.quantities import parse_quantity

_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"  # It overrides the field.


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
    if 0 < parse_quantity(capacity) < parse_quantity(request):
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
