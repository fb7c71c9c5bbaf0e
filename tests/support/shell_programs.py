"""Finds the programs that a shell script runs. It knows only the syntax that our scripts use."""

import re

_BUILTINS = (
    ". : [ [[ break case cd continue declare done echo esac eval exit export false fi for kill local printf "
    "pwd read return set shift shopt source trap umask unset wait"
)
_KEYWORDS = "! { } do elif else function if then until while"
# These run another command. The number counts their own arguments, apart from options and assignments.
_WRAPPERS = {"exec": 0, "env": 0, "sudo": 0, "have": 0, "command": 0, "timeout": 0, "nice": 0, "query": 1}
_TOKEN_PATTERN = re.compile(r"""\\.|\$\(\(|\$\(|\$\{|(?<![^\s;])#[^\n]*|.""", re.DOTALL)
_CLOSERS = {"$((": ")", "$(": ")", "${": "}", '"': '"'}


def list_programs(scripts):
    """Return the names of all commands in the texts that are neither built in nor their own functions."""
    commands = []
    for script in scripts:
        text = re.sub(r"<<-?'?(\w+)'?(.*)\n(?:.*\n)*?\s*\1\n", r"\2\n", script)
        commands.append(_mask_strings(text, 0, "", commands)[0])
    code = "\n".join(commands)
    functions = {"".join(names) for names in re.findall(r"(\w+) ?\(\)|function (\w+)", code)}
    code = re.sub(r"\w=\([^)]*\)|\[\[.*?\]\]", "_=_", code)
    code = re.sub(r"(\bcase \S+ in|;;)\s*(?!\s|esac)[^)]*\)", ";", code)  # the patterns
    code = re.sub(r"\d*[<>]+&?\s*[^\s;|&()]+", "", code)  # redirections
    code = re.sub(r"(\btimeout) (--\S+ )*(-k \S+ )?\S+", r"\1", code)  # its limits
    names = {name for command in re.split(r"[\n;|&()]", code) for name in _list_commands(command.split())}
    return names - functions - set(_BUILTINS.split())


def _mask_strings(text, position, opener, substitutions):
    """Return the code up to the end of ``opener`` with "$" for each string, and the position after it."""
    code, depth = "", 1 if opener == "$((" else 0
    while position < len(text):
        token = _TOKEN_PATTERN.match(text, position)[0]
        if token.startswith("#") and opener not in ("", "$("):
            token = "#"
        position += len(token)
        is_in_case = len(re.findall(r"\bcase ", code)) > code.count("esac") if token == ")" else False
        if token == _CLOSERS.get(opener) and (opener in ('"', "${") or not (depth or is_in_case)):
            break
        if token == "'" and opener != '"':
            position, code = text.index("'", position) + 1, f"{code}$"
        elif token in _CLOSERS:
            inner, position = _mask_strings(text, position, token, substitutions)
            substitutions += [inner] if token == "$(" else []
            code += "$"
        elif token.startswith("\\"):
            code += " " if token == "\\\n" else "$"
        elif not token.startswith("#"):
            depth = max(0, depth + (token == "(") - (token == ")"))
            code += token
    return code, position


def _list_commands(words):
    own_arguments = 0
    for previous, word in zip(("", *words), words, strict=False):
        if word in _KEYWORDS.split() or re.match(r"-|\d|\w+\+?=", word) or previous == "-u":
            continue
        if own_arguments:
            own_arguments -= 1
        elif re.fullmatch(r"[\w.\[:-]+", word):
            yield from [word] if word not in ("exec", "command") else []
            if word not in _WRAPPERS:
                return
            own_arguments = _WRAPPERS[word]
        else:
            return
