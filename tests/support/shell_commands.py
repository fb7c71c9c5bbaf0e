"""Recognises a shell command that was left in a sentence."""

import re

SHELL_COMMAND_PATTERN = re.compile(
    r"(?<![\w/.-])(?:(?:oc|kubectl) (?:-|adm|annotate|config|debug|delete|describe|edit|get|log|patch)"
    r"|sudo (?:\w+ctl|chronyc|cat|du|kill|mv|pcs|rm|ss)\b|(?:system|journal|cri)ctl (?:-|ps|st|restart)"
    r"|etcd[cu]tl (?:alarm|defrag|del|member|move|snapshot)|ssh core@|ssh-keygen -|chmod "
    r"|etcdtui (?:--|help |demo\b|lab ))"
)
