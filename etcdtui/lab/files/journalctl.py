"""Simulates journalctl for a host whose journal has only the entries of the kubelet's unit."""

import getopt
import os
import re
import signal
import sys
import time

FOLLOW_INTERVAL = 0.2  # seconds
DEFAULT_LINES_WHEN_FOLLOWING = 10
_LONG_OPTIONS = {
    "-f": "follow",
    "-k": "dmesg",
    "-n": "lines=",
    "-o": "output=",
    "-q": "quiet",
    "-S": "since=",
    "-u": "unit=",
}
_SECONDS_BY_UNIT = {"s": 1, "min": 60, "h": 3600, "d": 86400}
_TIME_FORMATS = {
    "short": "%b %d %H:%M:%S",
    "short-iso-precise": "%Y-%m-%dT%H:%M:%S.{micros}%z",
    "short-unix": "{seconds}.{micros}",
}


def main(journal: str, host: str, args: list[str]) -> int:
    """Print the entries of the file ``journal`` that ``args`` select, and return the exit code."""
    try:
        options = parse_options(args)
        since = parse_since(options.get("since", "@0"))
        limit = parse_line_limit(options)
    except (getopt.GetoptError, ValueError) as error:
        print(f"journalctl: this stand-in cannot do that: {error}", file=sys.stderr)
        return 1
    time_format = _TIME_FORMATS[options["output"]]
    selects_kubelet = "dmesg" not in options and options["unit"].removesuffix(".service") == "kubelet"

    def select(lines: list[str]) -> list[str]:
        return [line for line in lines if selects_kubelet and float(line.partition(" ")[0]) >= since]

    lines, offset = read_lines(journal, 0)
    lines = select(lines)
    if limit is not None:
        lines = lines[max(0, len(lines) - limit) :]
    if not lines and "quiet" not in options and "follow" not in options:
        print("-- No entries --")
    print_entries(lines, host, time_format)
    parent = os.getppid()
    # Without new entries, no failed write would show that the reader or the lab is gone.
    while "follow" in options and os.getppid() == parent and os.path.exists(os.path.dirname(journal)):
        time.sleep(FOLLOW_INTERVAL)
        lines, offset = read_lines(journal, offset)
        print_entries(select(lines), host, time_format)
    return 0


def parse_options(args: list[str]) -> dict[str, str]:
    """Return the options by their long names. Raises GetoptError or ValueError."""
    pairs, operands = getopt.gnu_getopt(args, "fkn:o:qS:u:", ["no-pager", *_LONG_OPTIONS.values()])
    if operands:
        raise ValueError(f"the match {operands[0]}")
    options = {"output": "short", "unit": "kubelet"}
    options |= {_LONG_OPTIONS.get(name, name).strip("-="): value for name, value in pairs}
    if options["output"] not in _TIME_FORMATS:
        raise ValueError(f"the output format {options['output']}")
    return options


def parse_since(text: str) -> float:
    """Parse a time such as @1700000000 or -15min into epoch seconds. Raises ValueError."""
    if re.fullmatch(r"@\d+", text):
        return float(text[1:])
    if match := re.fullmatch(r"-(\d+)(s|min|h|d)", text):
        return time.time() - int(match[1]) * _SECONDS_BY_UNIT[match[2]]
    raise ValueError(f"the time {text}")


def parse_line_limit(options: dict[str, str]) -> int | None:
    """Return how many of the last entries to print, or None for all. Raises ValueError."""
    if "lines" not in options:
        return DEFAULT_LINES_WHEN_FOLLOWING if "follow" in options else None
    if not options["lines"].isdecimal():
        raise ValueError(f"the number of lines {options['lines']}")
    return int(options["lines"])


def read_lines(journal: str, offset: int) -> tuple[list[str], int]:
    """Return the complete lines from byte ``offset`` on, and the offset after them."""
    try:
        with open(journal, "rb") as file:
            file.seek(offset)
            data = file.read()
    except OSError:
        return [], offset
    complete = data[: data.rfind(b"\n") + 1]
    return complete.decode(errors="replace").splitlines(), offset + len(complete)


def print_entries(lines: list[str], host: str, time_format: str) -> None:
    for line in lines:
        at, _, entry = line.partition(" ")
        seconds, _, micros = at.partition(".")
        stamp = time.strftime(
            time_format.format(seconds=seconds, micros=micros), time.localtime(int(seconds))
        )
        print(stamp, host, entry)
    sys.stdout.flush()


if __name__ == "__main__":
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # end quietly when the reader has gone
    sys.exit(main(sys.argv[1], sys.argv[2], sys.argv[3:]))
