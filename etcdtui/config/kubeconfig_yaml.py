"""Parses the YAML or JSON of a kubeconfig. Names and passwords keep their spelling."""

import json
from contextlib import suppress
from typing import Any

import yaml

from etcdtui.openshift.yaml_loader import TextLoader, load_documents


class _ExtensionLoader(TextLoader):
    def convert(self, text: str) -> Any:
        with suppress(ValueError):
            return json.loads(text)
        return self.bool_values.get(text.lower(), text)


class _KubeconfigLoader(TextLoader):
    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> Any:
        mapping = super().construct_mapping(node)
        for key, value in node.value:
            if key.value == "extension":  # A login program gets it as JSON, with numbers and booleans.
                mapping["extension"] = _ExtensionLoader("").construct_object(value)
        return mapping


def parse_first_document(text: str) -> Any:
    """Like kubectl, ignore what follows it. Raises YAMLError or ValueError."""
    return next(load_documents(text, _KubeconfigLoader), None)
