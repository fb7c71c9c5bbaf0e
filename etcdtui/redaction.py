"""Removes keys, tokens and passwords from text that leaves this machine: reports, archives and the log file.

It keeps the lines of a log and the quotes of JSON, and the names of Secrets, which a diagnosis needs.
A secret without a telling name or form cannot be recognized.
"""

import os
import re
from collections.abc import Callable

REDACTED = "…"
MIN_SECRET_LENGTH = 8  # shorter values of environment variables are not redacted

_SECRET_VARIABLE_PATTERN = re.compile("TOKEN|SECRET|PASS|_KEY", re.IGNORECASE)
_NAME_PARTS = ("pass", "pwd", "token", "secret", "key", "credential", "auth", "cookie", "etcdctl_user")
_NAME_END = (
    r"(?:pass(?:word|wd|phrase)(?:[_-]?(?:hash|digest))?|[_-](?:pass|pwd)|token|secret|credentials?|\bauth|authorization|cookie"
    r"|(?:access|api|account|private|secret|encryption|signing)[_-]?key(?:[_-]?base)?|key-data|etcdctl_user)"
)
_SECRET_NAME_PATTERN = re.compile(rf"{_NAME_END}$|^--user$", re.IGNORECASE)
# A quote may be escaped, because logs nest JSON. A line may also be cut before the closing one.
_QUOTED = r"""(?P<quote>\\{0,7}["'])(?P<quoted>.*?)(?:(?<!\\)(?P=quote)|$)"""
_BARE = r"""(?P<bare>(?:[^\s"'\\]++|\\(?![\\"']))+)"""
_SEPARATOR = r"""(?:\\{0,7}["'])?[ \t]{0,9}[=:][ \t]{0,9}"""
# The parameters of a header, as in: a=b; c="d"
_PARAMETER = r"""[\w.%-]{1,200}=(?:\\{0,7}"(?![,}\]])[^"\\]{0,2000}\\{0,7}"|[^\s;,"\\]*)"""
_PARAMETERS = rf"{_PARAMETER}(?:[;,] {{0,9}}{_PARAMETER})*"
_USER_OPTION = r"""--user(?:=| +|\\{0,7}", ?)"""
_ASSIGNMENT_PATTERN = re.compile(
    rf"(?P<name>{_NAME_END})(?P<separator>{_SEPARATOR})"
    rf"(?:(?:bearer|basic) +)?(?:{_QUOTED}|{_BARE})",
    re.IGNORECASE,
)
_NO_VALUE_PATTERN = re.compile(r"(?:[{\[&*]|true|false|null|nil)(?:\W.*)?|[{\[].*|&\w+\{.*")
_ERROR_WORDS = frozenset({"unauthorized", "forbidden", "expired", "timeout", "eof"})
_PROSE_PATTERN = re.compile(r"[A-Za-z][a-z]{0,14}[.,:;]?")
_PRIVATE_KEY_PATTERN = re.compile(
    r"-----BEGIN [A-Z ]{0,20}PRIVATE KEY[A-Z ]{0,9}-----"
    r"(?:(?:(?!-----).){0,20000}-----END [A-Z ]{0,40}-----|[^\n\"]*(?:\n[A-Za-z0-9+/=]+$)*)",
    re.DOTALL | re.MULTILINE,
)
# The definition of a container has as many lines as its script.
_CONTAINER_PATTERN = re.compile(
    r"&Container\{(?:Name:[\w.-]{0,99},)?+((?:(?!&Container\{).){0,100000}?)\} start failed", re.DOTALL
)
# One line of a key, which may be all that a log or a field holds of it: a whole one, or the padded last one.
_BASE64_PATTERN = re.compile(
    r"(?<![A-Za-z0-9+/])(?:[A-Za-z0-9+/]{60,}+={0,2}|[A-Za-z0-9+/]{18,}+={1,2}(?![^\s\\\"',]))"
)
_CHARACTER_CLASSES = tuple(map(re.compile, ("[A-Z].*?[A-Z].*?[A-Z]", "[a-z]", "[0-9+=]")))

# Each pattern is only tried on lines that contain one of its words. Its last matching group is the secret.
_RULES = tuple(
    (words, re.compile(pattern))
    for words, pattern in (
        # The kubelet prints the probes and the definitions of any pod. Their arguments may be anything,
        # brackets included, so these reach to the last possible end, or else to that of the line.
        (("&container{",), r"&Container\{(?:Name:[\w.-]{0,99},)?(?:(.*)\} start failed|(.*))"),
        (("cmd=[", "command=["), r'(?i)(?:cmd|command)=\[(?:(.*)\](?=$| \w+=|"\}$|","\w+":)|(.*))'),
        (("timed out",), r'command (?:timed out: )?(\\{0,7}")(.*?)\1 timed out'),
        (("httpheader{",), r"HTTPHeader\{Name:[^,]{0,200},Value:(.*?)(?:,?\}|$)"),
        (("sha256~",), r"(sha256~[\w-]+)"),  # OpenShift's access token
        (("eyj",), r"(?<![\w-])(eyJ[\w-]+\.[\w-]+\.[\w-]*)"),  # a JSON Web Token
        (("age-secret-key-",), r"(AGE-SECRET-KEY-\w+)"),
        (("ls0tls1crudjt",), r"(LS0tLS1CRUdJT[\w+/=]+)"),  # PEM in base64
        (("bearer ",), r"Bearer +([\w.~+/=-]+)"),
        (("signature=", "credential="), r"(?:Signature|Credential)=([^\s&,\"\\]+)"),  # a signed S3 request
        (("sig=",), r"(?:[?&]|\\u0026)sig=([^\s&\"\\]+)"),  # the same for Azure
        (("tokens/",), r"(?:access|authorize)tokens/([\w~-]+)"),  # Before 4.6, a token is its own key.
        # The user of a URL, unless the colon leads to a port. An SSH user is no secret.
        (("@",), r"://([^/\s:@\[\"]{0,200}:(?!\d{1,5}[/,])[^\s\"]{0,300})@|(?<!ssh)://([^/\s:@\"]{1,300})@"),
        (("proxy",), r"(?i)proxy\W{1,8}([\w.%-]{1,200}:(?!//)[^\s\"]{1,300})@"),
        (("--",), rf"(?i)(?<![\w-])--[\w-]{{0,40}}?{_NAME_END} +(?:{_QUOTED}|(?!-){_BARE})"),
        (("curl ",), r" (?:-u|--user) *['\"]?[^\s:]{1,200}:([^\s\"']+)"),
        # A number before the colon is the user ID of a container.
        (("--user",), rf"""{_USER_OPTION}(\\{{0,7}}["'])(?!\d+:)[^\s:"']{{1,200}}:(.*?)(?:(?<!\\)\1|$)"""),
        (("--user",), rf"""{_USER_OPTION}(?!\d+:)[^\s:"'\\]{{1,200}}:{_BARE}"""),
        # These values go on after a space or a quote.
        (("cookie",), rf"(?i)cookie{_SEPARATOR}({_PARAMETERS})"),
        (
            ("authorization",),
            rf"(?i)authorization{_SEPARATOR}"
            rf"((?:digest|negotiate|ntlm|oauth|token) +(?:{_PARAMETERS}|[\w.~+/=-]+))",
        ),
        (("pass",), r"""(?i)pass(?:word|wd|phrase)(?::| +=) ++(?!['"\[]|\\+")((?:[^"\\]++|\\++(?!"))+)"""),
        (
            _NAME_PARTS,
            rf"""(?i){_NAME_END}{_SEPARATOR}\[ ?(\\{{0,7}}["'])(.*?)(?:(?<!\\)\1 ?\]|$)""",
        ),
        (("ipmitool", "sshpass", " login "), rf" -[Pp] +(?:{_QUOTED}|{_BARE})"),
        (("envvar{",), r"EnvVar\{Name:[^,]{0,200},Value:(.*?)(?:,ValueFrom:|$)"),
        (('"value',), rf'(?i){_NAME_END}\\{{0,7}}", ?\\{{0,7}}"value\\{{0,7}}": ?{_QUOTED}'),
        ((" value:",), rf" value:{_QUOTED}"),  # a request in etcd's log
    )
)


def make_redactor() -> Callable[[str], str]:
    """Return ``redact_text``, extended by the secrets in the environment, such as a store's password."""
    known_secrets = [
        value
        for name, value in os.environ.items()
        if len(value) >= MIN_SECRET_LENGTH and _SECRET_VARIABLE_PATTERN.search(name)
    ]

    def redact(text: str) -> str:
        for secret in known_secrets:
            text = text.replace(secret, REDACTED)
        return redact_text(text)

    return redact


def is_secret_name(name: str) -> bool:
    """Return whether a field, an option or a variable with this name holds a secret."""
    return _SECRET_NAME_PATTERN.search(name) is not None


def redact_text(text: str) -> str:
    """Replace everything that has the form of a secret, or follows the name of one."""
    if "PRIVATE KEY" in text:
        text = _PRIVATE_KEY_PATTERN.sub(REDACTED, text)
    text = _CONTAINER_PATTERN.sub(_replace_last_group, text)
    return "\n".join(map(_redact_line, text.split("\n")))


def _redact_line(line: str) -> str:
    lowered = line.lower()
    for words, pattern in _RULES:
        for word in words:
            if word in lowered:
                line = pattern.sub(_replace_last_group, line)
                break
    if any(part in lowered for part in _NAME_PARTS):
        line = _redact_assignments(line)
    return _BASE64_PATTERN.sub(_replace_base64, line)


def _replace_last_group(match: re.Match[str]) -> str:
    start, end = match.span(match.lastindex or 0)
    if start == end:
        return match[0]
    return f"{match.string[match.start() : start]}{REDACTED}{match.string[end : match.end()]}"


def _redact_assignments(line: str) -> str:
    parts, kept_from, position = [], 0, 0
    while match := _ASSIGNMENT_PATTERN.search(line, position):
        if _is_secret_value(match):
            parts += [line[kept_from : match.start()], _replace_last_group(match)]
            kept_from = position = match.end()
        else:  # What follows the name may itself be an assignment.
            position = match.end("separator")
    return "".join(parts) + line[kept_from:]


def _is_secret_value(match: re.Match[str]) -> bool:
    """Tell a value from a structure, and from an error such as "cannot fetch token: connection refused"."""
    name, value = match["name"].lower(), match["bare"]
    if value == "[":
        return False  # a list, whose items have a rule of their own
    if value is None or "pass" in name or match.start("bare") > match.end("separator"):
        return True
    if _NO_VALUE_PATTERN.fullmatch(value):
        return False
    if match["separator"] != ": ":
        return True
    if value.lower() in _ERROR_WORDS:
        return False
    follows_word = match.string[max(0, match.start() - 1) : match.start()] in ("", " ")
    names_a_secret = name == "secret" and follows_word and value == value.lower() and "-" in value
    return not (names_a_secret or (_PROSE_PATTERN.fullmatch(value) and match.end() < len(match.string)))


def _replace_base64(match: re.Match[str]) -> str:
    """Paths, digests and long identifiers lack one of the classes of characters that random data has."""
    start = match[0][:200]
    return REDACTED if all(pattern.search(start) for pattern in _CHARACTER_CLASSES) else match[0]
