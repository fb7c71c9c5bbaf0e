"""Lists in the API's Table form, which has the columns of ``oc get`` instead of the objects."""

from collections.abc import Mapping
from typing import Any

from etcdtui.openshift.json_values import dicts_at, text_at

# With this in a query, the clients ask for a table. A host's oc cannot, so it returns the objects.
TABLE_OPTION = ("includeObject", "None")
TABLE_TYPES = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"
CELLS = "cells"


def parse_rows(table: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return an item for each row, which has its values by column name under ``CELLS``."""
    names = [text_at(column, "name") for column in dicts_at(table, "columnDefinitions")]
    rows = (row.get(CELLS) for row in dicts_at(table, "rows"))
    return [{CELLS: dict(zip(names, row, strict=False)) if isinstance(row, list) else {}} for row in rows]
