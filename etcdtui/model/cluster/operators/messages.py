"""Shortens the messages of operators and kubelets so that their cause stays visible."""

import re

from etcdtui.text import sanitize

_MAX_PARSED_CHARACTERS = 20_000  # at each end of a message
# The etcd operator prints its health checks, and lists of members, with Go's %v.
_HEALTH_DUMP_PATTERN = re.compile(r"\[\{Member:.*?(?:\}\]|$)", re.MULTILINE)
_UNHEALTHY_MEMBER_PATTERN = re.compile(r'name:"([^"]{1,253})"[^{}]{0,1000}?Healthy:false')
_MEMBER_DUMP_PATTERN = re.compile(r'ID:\d+ name:"([^"]{1,253})"(?: +(?:\w+URLs:"[^"]*"|isLearner:true))* *')
_STRUCT_DUMP_PATTERN = re.compile(r"&?\b[\w.]{1,80}\{[A-Z]\w*:[^{}]*\}|\{[A-Z]\w*:[^{}]*\}")
_MAX_STRUCT_DEPTH = 5
_DIGEST_PATTERN = re.compile(r"(sha256:[0-9a-f]{12})[0-9a-f]{52}")


def shorten_message(message: str, limit: int = 240) -> str:
    """Return one sanitized line without dumps of Go structs, and without a final full stop.

    A long message loses its middle, because Go's errors end with their cause.
    """
    if len(message) > 2 * _MAX_PARSED_CHARACTERS:
        message = f"{message[:_MAX_PARSED_CHARACTERS]}\n{message[-_MAX_PARSED_CHARACTERS:]}"
    message = _HEALTH_DUMP_PATTERN.sub(_name_unhealthy_members, message)
    message = _MEMBER_DUMP_PATTERN.sub(r"\1 ", message).replace(" ]", "]")
    for _ in range(_MAX_STRUCT_DEPTH):
        message = _STRUCT_DUMP_PATTERN.sub("…", message)
    message = " ".join(_DIGEST_PATTERN.sub(r"\1…", message).split())
    line = sanitize(message, len(message)).rstrip(".: ")
    if len(line) <= limit:
        return line
    head, tail = line[: limit // 2 - 2], line[-(limit // 2 - 1) :]
    return f"{head.rpartition(' ')[0] or head} … {tail.partition(' ')[2] or tail}"


def _name_unhealthy_members(dump: re.Match[str]) -> str:
    return ", ".join(f"{name} is unhealthy" for name in _UNHEALTHY_MEMBER_PATTERN.findall(dump[0]))


def end_sentence(text: str) -> str:
    return text if not text or text.endswith((".", "?", "!")) else f"{text}."
