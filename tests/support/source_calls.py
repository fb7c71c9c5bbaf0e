"""Finds calls in etcdtui's source."""

import ast
from pathlib import Path

import etcdtui

PACKAGE = Path(etcdtui.__path__[0])


def find_calls(text, directory=""):
    """Yield the file, node and keywords of all calls in the top-level definitions that contain ``text``.

    Parsing only those, which two blank lines separate, takes a fraction of the time.
    """
    for path in sorted((PACKAGE / directory).rglob("*.py")):
        line_count = 0
        for block in path.read_text("utf-8").split("\n\n\n"):
            if text in block:
                for node in ast.walk(ast.parse("\n" * line_count + block)):
                    if isinstance(node, ast.Call):
                        yield path, node, {keyword.arg: keyword.value for keyword in node.keywords}
            line_count += block.count("\n") + 3
