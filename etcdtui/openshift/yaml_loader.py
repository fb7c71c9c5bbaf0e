"""The one YAML loader, with its limits. No I/O."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

import yaml

MAX_DEPTH: Final = 100
MAX_VALUES: Final = 2_000_000  # in one file; a Node has about a thousand
MAX_ALIASED_CHARS: Final = 16 * 1024**2
TOO_MANY_VALUES: Final = f"it has more than {MAX_VALUES:,} values"


class YamlLimitExceeded(yaml.YAMLError):
    """The message says which limit, and quotes nothing of the text."""


class TextLoader(yaml.CSafeLoader):
    """Gives dicts, lists, None and text, because YAML 1.1 would change 007, no, 12:30 and 2024-01-01.

    Unknown tags are ignored, as in kubectl.
    """

    def convert(self, text: str) -> Any:
        """Return the value of text that YAML takes for a number or a boolean."""
        return text

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> Any:
        self.flatten_mapping(node)
        return {self.construct_scalar(key): self.construct_object(value) for key, value in node.value}

    def _construct_binary(self, node: yaml.ScalarNode) -> str:
        return self.construct_yaml_binary(node).decode()

    def _construct_typed(self, node: yaml.ScalarNode) -> Any:
        return self.convert(self.construct_scalar(node))

    yaml_constructors = {  # noqa: RUF012 - PyYAML's registry
        "tag:yaml.org,2002:null": yaml.CSafeLoader.construct_yaml_null,
        "tag:yaml.org,2002:binary": _construct_binary,
        "tag:yaml.org,2002:bool": _construct_typed,
        "tag:yaml.org,2002:int": _construct_typed,
        "tag:yaml.org,2002:float": _construct_typed,
    }


@dataclass(slots=True)
class _OpenValue:
    anchor: str | None
    start: int  # in characters, with aliases expanded
    height: int = 0


def load_documents(text: str, loader: type[TextLoader] = TextLoader) -> Iterator[Any]:
    """Yield the documents, and parse none before it is needed. Raises YAMLError or ValueError."""
    documents = yaml.load_all(text, loader)
    # PyYAML overflows the C stack on deep nesting and has no limit on aliases, so the events come first.
    stack = [_OpenValue(None, 0)]
    anchors: dict[str | None, tuple[int, int]] = {}  # length and height
    aliased_chars = 0
    event: Any
    for count, event in enumerate(yaml.parse(text, loader)):
        height = 0
        start, end = event.start_mark, event.end_mark
        if isinstance(event, yaml.ScalarEvent):
            anchors[event.anchor] = len(event.value), 0
        elif isinstance(event, yaml.CollectionStartEvent):
            stack.append(_OpenValue(event.anchor, start.index + aliased_chars))
        elif isinstance(event, yaml.CollectionEndEvent):
            value = stack.pop()
            height = value.height + 1
            anchors[value.anchor] = end.index + aliased_chars - value.start, height
        elif isinstance(event, yaml.AliasEvent):
            if event.anchor not in anchors:
                raise yaml.MarkedYAMLError(problem="found an undefined alias", problem_mark=start)
            length, height = anchors[event.anchor]
            aliased_chars += length
        elif isinstance(event, yaml.DocumentEndEvent):
            anchors.clear()
            yield next(documents)
        if height > stack[-1].height:
            stack[-1].height = height
        if len(stack) + height > MAX_DEPTH:
            raise YamlLimitExceeded(f"it is nested more than {MAX_DEPTH} levels deep")
        if count > MAX_VALUES:
            raise YamlLimitExceeded(TOO_MANY_VALUES)
        if aliased_chars > MAX_ALIASED_CHARS:
            raise YamlLimitExceeded(f"its aliases repeat more than {MAX_ALIASED_CHARS >> 20} MiB of text")
