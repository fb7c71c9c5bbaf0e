"""Converts CustomResourceDefinitions, the only kind that is stored in a version no API server accepts."""

from typing import Any

from etcdtui.openshift.objects.wire import Undecodable


def convert_crd_to_v1(body: dict[str, Any]) -> dict[str, Any]:
    """Convert a v1beta1 CustomResourceDefinition to v1. Any other object is returned unchanged."""
    if (body["apiVersion"], body["kind"]) != ("apiextensions.k8s.io/v1beta1", "CustomResourceDefinition"):
        return body
    try:
        return {**body, "apiVersion": "apiextensions.k8s.io/v1", "spec": _convert_spec({**body["spec"]})}
    except (AttributeError, LookupError, TypeError) as exc:
        raise Undecodable("It is damaged: the definition has no readable spec.") from exc


def _convert_spec(spec: dict[str, Any]) -> dict[str, Any]:
    """Convert the spec of a CustomResourceDefinition from v1beta1 to v1, modifying it in place."""
    # v1beta1 has a single copy of what all versions have in common; v1 repeats it for each version.
    common = {}
    if "validation" in spec:
        common["schema"] = spec.pop("validation")
    for name in ("subresources", "additionalPrinterColumns", "selectableFields"):
        if name in spec:
            common[name] = spec.pop(name)
    spec.pop("version", None)
    spec["versions"] = [{**version, **common} for version in spec["versions"]]
    for version in spec["versions"]:
        if columns := version.get("additionalPrinterColumns"):
            version["additionalPrinterColumns"] = [
                {"jsonPath" if name == "JSONPath" else name: value for name, value in column.items()}
                for column in columns
            ]
    if not spec.get("preserveUnknownFields"):
        spec.pop("preserveUnknownFields", None)
    conversion = spec.get("conversion", {})
    if conversion.get("strategy") == "Webhook":
        webhook = {
            "clientConfig": conversion["webhookClientConfig"],
            "conversionReviewVersions": conversion["conversionReviewVersions"],
        }
        spec["conversion"] = {"strategy": "Webhook", "webhook": webhook}
    return spec
