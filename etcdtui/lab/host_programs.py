"""Finds the programs of this machine that the scripts on the lab's hosts run.

Without one of them, a script fails in a way that looks like a fault of the host, and the diagnosis is wrong.
"""

import os
import platform
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import CommandFailed
from etcdtui.text import join_with_and

# Homebrew installs GNU's stat as gstat. Ubuntu, whose default is uutils since 25.10, installs it as gnustat.
_GNU_PREFIXES = ("g", "gnu")
_VERSION_TIMEOUT = 10.0


@dataclass(frozen=True, slots=True)
class Package:
    """Programs that are installed together."""

    name: str
    programs: str  # separated by spaces
    version_pattern: str = ""  # what --version starts with, or "" if any implementation works
    formula: str = ""  # the name in Homebrew, if it differs
    maker: str = "GNU"


# The hosts of OpenShift have GNU's programs. A test compares this list with the scripts.
REQUIRED_PACKAGES = (
    Package(
        "coreutils",
        "timeout base64 cat chmod cksum cp cut date dd df du env head id ln ls mkdir mv od readlink rm rmdir "
        "sha256sum sleep sort stat sync tail touch tr truncate uname wc",
        r"\S+ \((GNU )?coreutils\)",
    ),
    Package("coreutils", "test true"),  # sudo cannot run a shell's builtins
    Package("findutils", "find xargs", r"\S+ \(GNU findutils\)"),
    Package("grep", "grep", r"\S+ \(GNU grep\)"),
    Package("sed", "sed", r"\S+ \(GNU sed\)", formula="gnu-sed"),
    Package("tar", "tar", r"\S+ \(GNU tar\)", formula="gnu-tar"),
    Package("util-linux", "flock", r"flock ", formula="flock", maker="util-linux"),  # BusyBox's has no -w
    Package("bash", "bash sh"),
    Package("diffutils", "cmp"),
    Package("gawk", "awk"),
    Package("gzip", "gzip"),
)
OPTIONAL_PROGRAMS = ("getconf", "ip", "nice", "openssl", "pgrep", "ps", "setsid", "ss")
"""The scripts have a substitute for each of these, or leave out a detail."""


def find_host_programs() -> dict[str, str]:
    """Return the path on the user's PATH of each program, by name. Raises CommandFailed."""
    # A relative entry could be any download directory.
    directories = list(dict.fromkeys(filter(os.path.isabs, os.get_exec_path())))
    found = {name: path for name in OPTIONAL_PROGRAMS if (path := next(_find_all(name, directories), ""))}
    missing: list[str] = []
    unsuitable: dict[str, list[str]] = {}  # by the maker whose program is needed
    packages: list[Package] = []
    for package in REQUIRED_PACKAGES:
        for name in package.programs.split():
            if suitable := _find_suitable(name, package, directories):
                found[name] = suitable
                continue
            packages.append(package)
            if any(_find_all(name, directories)):
                unsuitable.setdefault(package.maker, []).append(name)
            else:
                missing.append(name)
    if packages:
        raise CommandFailed(_describe_lack(missing, unsuitable), _suggest_installation(packages))
    return found


def _find_all(name: str, directories: list[str]) -> Iterator[str]:
    return (path for directory in directories if (path := shutil.which(name, path=directory)))


def _find_suitable(name: str, package: Package, directories: list[str]) -> str | None:
    if not package.version_pattern:
        return next(_find_all(name, directories), None)
    paths = (path for prefix in ("", *_GNU_PREFIXES) for path in _find_all(prefix + name, directories))
    return next((path for path in paths if re.match(package.version_pattern, _read_version(path))), None)


def _read_version(path: str) -> str:
    try:
        result = subprocess.run(
            [path, "--version"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={"PATH": os.defpath, "LC_ALL": "C"},  # a host does not have the user's variables either
            timeout=_VERSION_TIMEOUT,
            check=False,
        )
    except OSError, subprocess.TimeoutExpired:
        return ""
    return result.stdout.decode(errors="replace")


def _describe_lack(missing: list[str], unsuitable: dict[str, list[str]]) -> str:
    def describe(names: list[str], state: str) -> str:
        return f"{join_with_and(names)} {'is' if len(names) == 1 else 'are'} {state}"

    faults = [describe(missing, "not on PATH")] if missing else []
    faults += (describe(names, f"not from {maker}") for maker, names in unsuitable.items())
    return f"The lab was not started, because its hosts run this machine's programs: {'; '.join(faults)}."


def _suggest_installation(packages: list[Package]) -> str:
    if platform.system() == "Darwin":
        formulas = dict.fromkeys(package.formula or package.name for package in packages)
        return Advice(
            "The lab has run only on Linux. To try it here, install them with Homebrew:",
            ShellCommand(f"brew install {' '.join(formulas)}"),
        )
    names = list(dict.fromkeys(package.name for package in packages))
    subject = f"the package {names[0]}" if len(names) == 1 else f"the packages {join_with_and(names)}"
    note = " On Ubuntu 25.10 and newer, GNU's coreutils is gnu-coreutils." if "coreutils" in names else ""
    return f"Install {subject}, or correct PATH.{note}"
