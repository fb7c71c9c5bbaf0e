"""Shell scripts that run on hosts, most of them as root. They are constant text for any POSIX sh.

Everything that varies is passed as an argument. Comment lines at the top of a file are not sent. A line ``.
./NAME.sh`` includes that file, as it would in the shell itself.

Scripts call crictl through ``common/crictl.sh``, because it otherwise gives up after 2 s. That file also
tells a runtime that is late from one that is down. On a host, only ``api/curl.sh`` reads a kubeconfig.
"""

import re
from functools import cache
from pathlib import Path

_HEADER_COMMENT_PATTERN = re.compile(r"\A(?:#.*\n)+")
_INCLUDE_PATTERN = re.compile(r"^\. (\.\.?/[\w./]+)\.sh\n", re.MULTILINE)


def load_script(name: str) -> str:
    """Return the text of the script ``name``, which is a path below this directory without ``.sh``."""
    return _read_with_includes(Path(__file__).parent / f"{name}.sh")


@cache
def _read_with_includes(file: Path) -> str:
    text = _HEADER_COMMENT_PATTERN.sub("", file.read_text(encoding="utf-8"))
    return _INCLUDE_PATTERN.sub(
        lambda match: _read_with_includes((file.parent / f"{match[1]}.sh").resolve()), text
    )
