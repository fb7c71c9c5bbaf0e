"""Splits a paste into outputs, documents and a log. Every other line but a prompt counts as unread."""

import re
import time
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import NamedTuple

from etcdtui.etcd import stderr_causes
from etcdtui.etcd.logs.line_formats import KLOG_PATTERN, PANIC_PREFIXES
from etcdtui.etcd.logs.parser import UNDATED_PREFIX_PATTERN, LogParser
from etcdtui.model.sources.pasted_output import OutputKind, PastedEndpoint, PastedRow
from etcdtui.openshift.must_gather.documents import FOREIGN_LINE_PATTERN
from etcdtui.openshift.pastes import etcdctl_lines, oc_lines
from etcdtui.openshift.pastes.known_errors import has_error_of_etcd
from etcdtui.openshift.pastes.outputs import Output, get_address, is_same_member, make_alarm_row

MAX_OUTPUTS = 200  # These two are compared in pairs. Further ones count as unread.
MAX_ENDPOINTS = 500
_MAX_ROW_CHARS = 2000
_MAX_HEADER_CHARS = 300  # of a line in a log
_ESCAPE_PATTERN = re.compile(r"\x1b\[[\d;?]*[A-Za-z]|\x1b\][^\x07\x1b\n]*\x07|[\ufeff\u200b\x1a]")
_QUOTE_PATTERN = re.compile(r"^ *(?:>(?: |$))+")
_FENCE_PATTERN = re.compile(r"(?:```+|~~~+)[\w -]*|\{(?:code|noformat)[^}]*\}|</?(?:pre|code)>|-{3,}")
_BORDER_PATTERN = re.compile(r"[+|┌├└] ?[-─][-+|: ─┬┼┴┐┤┘]*")
_PROMPT_PATTERN = re.compile(
    r"(?:\(\S+\) )?(?:\[[^\]]*\] ?|[^\s@]+@\S+(?: \S+)? ?|(?:ba)?sh-[\d.]+|[/~]\S* ?)?[$#%\u276f\u279c]"
    r"|PS \S+>"
)
_BARE_COMMAND_PATTERN = re.compile(r"(?:sudo |\w+=\S+ )*(?:\S*/)?(?:etcdctl|oc|kubectl) ")
_OMISSION_PATTERN = re.compile(r"# ?[\[<(]?(?:\.\.\.|…|snip\b)")  # It looks like root's prompt.
_URL_CREDENTIALS_PATTERN = re.compile(r"(?<=://)[^\s/]+@")
_CHANGE_PATTERN = re.compile(
    r"etcdctl.* (?:member (?:add|remove|promote|update)|alarm disarm|snapshot restore)\b"
    r"|\b(?:oc|kubectl) .*\b(?:delete|certificate approve) |systemctl (?:stop|start|restart) |-restore\.sh"
)
_CHANGE_RESULT_PATTERN = re.compile(r"Member \w+ (?:added|removed|promoted|updated) ")
_YAML_START_PATTERN = re.compile(r"(?:apiVersion|kind|items|metadata):(?: |$)")
_JSON_START_PATTERN = re.compile(r'(?:\[ *)?\{ *(?:$|"(?!level")|\})|\[$')
_JSON_PART_PATTERN = re.compile(r'\s*(?:["\]}]|\{$|\{ *"(?!level")|[\d.-]+,?$|$)')
# etcd's JSON, its text format, and its lines in the journal
_ETCD_LOG_PATTERN = re.compile(r'"level": ?"\w+".*"msg"|\d [TDINWEC] \| |^raft\d| etcd\[\d+\]: ')
_ALARM_PATTERN = re.compile(r"(?:^|^memberID: ?\S+ |\|.*)alarm: ?(NOSPACE|CORRUPT)(?:$| ?[,|])")
_ERROR_PATTERN = re.compile(
    r"(?i:error)\b.*(?:etcdserver: |unhealthy cluster)|Unable to connect to the server"
    r"|The connection to the server \S+ was refused"
)
# Output or a remark may stand where a command is expected.
_FAULT_PATTERN = re.compile(
    r"(?<![\w/.=-])(?:unhealthy|unstarted|unreachable|unavailable|degraded|down|lost|refused|panic|fatal"
    r"|error|fail\w*|crash\w*|corrupt\w*|nospace|exceeded|notready|not|unable|no leader|\d of \d)(?![\w/-])"
    r"|\| false \||(?: (?:true|false)){3}",
    re.IGNORECASE,
)
_SEARCH_PATTERN = re.compile(r"""grep(?: -\S+)* (?:'[^']*'|"[^"]*"|\S+)""")
_DIAL_PATTERN = re.compile(r"dial tcp (\S+): (?:connect: )?([a-z/ ]+)")
_HANDSHAKE_PATTERN = re.compile(r'/([^/"]+)","(?:attempt|method|peer).*?((?:x509|tls): [^"\\]+)')


class LineRole(Enum):
    TEXT = auto()
    DOCUMENT = auto()
    LOG = auto()
    ETCD_LOG = auto()


class OtherLine(NamedTuple):
    number: int
    text: str
    role: LineRole


@dataclass
class Paste:
    outputs: list[Output] = field(default_factory=list)
    has_documents: bool = False
    # One for each line. Unread lines stay, so that a document with a wrapped line is not read in part.
    document_lines: list[str] = field(default_factory=list)
    log_lines: list[str] = field(default_factory=list)
    is_log_indented: bool = False
    has_commands: bool = False
    unread_lines: list[int] = field(default_factory=list)  # their numbers
    other_lines: list[OtherLine] = field(default_factory=list)  # all that are no row of an output
    quoted_lines: set[int] = field(default_factory=set)  # the numbers of those that have a known message
    has_unread_fault: bool = False
    is_whole_log: bool = False  # The log reader takes all of its lines.
    start_script_line: int = 0  # of output that was taken for that of etcd's start script
    disarmed_alarms: set[str] = field(default_factory=set)
    last_change_line: int = 0  # of a command that changes the cluster, if no output follows it


def split_paste(text: str) -> Paste:
    splitter = _Splitter()
    text = _ESCAPE_PATTERN.sub("", text).replace("\xa0", " ")
    for number, line in enumerate(re.split(r"\r++\n?|\n", text), 1):
        splitter.add_line(number, _QUOTE_PATTERN.sub("", line).rstrip())
    splitter.finish_command()
    splitter.paste.unread_lines.sort()
    splitter.paste.other_lines.sort(key=lambda line: line.number)
    return splitter.paste


class _Splitter:
    def __init__(self) -> None:
        self.paste = Paste()
        self._number = self._endpoint_count = 0
        self._document = self._indent = ""  # "yaml" or "json" while one is open
        self._is_in_stack = False
        self._start_command("")

    def _start_command(self, command: str) -> None:
        self._command, self._oc_header = command, ""
        self._output: Output | None = None
        self._header: list[str] = []
        self._cells: list[str] = []  # of the previous row, which may continue
        self._dial_errors: dict[str, str] = {}
        self._warning_lines: list[OtherLine] = []
        self._has_printed = self._has_failure = self._has_json_failure = False
        self._is_unbroken = bool(command)  # Every line since the command or the header was read.

    def finish_command(self) -> None:
        """Count the client's warnings as unread if the failure that they explain is not shown."""
        if not self._has_failure and not self._has_json_failure:
            self.paste.unread_lines += (line.number for line in self._warning_lines)
            self.paste.other_lines += (
                self._list_server_warnings() if self.paste.outputs else self._warning_lines
            )

    def _list_server_warnings(self) -> list[OtherLine]:
        return [line for line in self._warning_lines if has_error_of_etcd(line.text)]

    def add_line(self, number: int, raw: str) -> None:
        self._number = number
        if self._continue_document(raw) or self._start_document(raw):
            self.paste.document_lines.append(raw.removeprefix(self._indent))
            self._keep_line(raw, LineRole.DOCUMENT)
            self._has_printed = True
            if raw.startswith(f"{self._indent}#"):
                self._note_unread_fault(raw[:_MAX_ROW_CHARS])
            self._has_json_failure |= '"health":false' in raw.replace(" ", "")
            return
        is_read = not raw or self._read_line(raw)
        self.paste.document_lines.append("$" if is_read else raw.removeprefix(self._indent))
        if not is_read:
            self.paste.unread_lines.append(number)
            self._keep_line(raw, LineRole.TEXT)
            self._is_unbroken = False

    def _keep_line(self, raw: str, role: LineRole) -> None:
        self.paste.other_lines.append(OtherLine(self._number, _URL_CREDENTIALS_PATTERN.sub("", raw), role))

    def _note_unread_fault(self, line: str) -> None:
        if _FAULT_PATTERN.search(_SEARCH_PATTERN.sub("", line)):
            self.paste.unread_lines.append(self._number)
            self.paste.has_unread_fault = self._has_printed = True
            self._is_unbroken = False

    def _continue_document(self, raw: str) -> bool:
        if self._document == "yaml" and not FOREIGN_LINE_PATTERN.match(raw.removeprefix(self._indent)):
            return True
        if self._document == "json" and _JSON_PART_PATTERN.match(raw):
            return True
        self._document = ""
        return False

    def _start_document(self, raw: str) -> bool:
        line = raw.lstrip()
        if _YAML_START_PATTERN.match(line):
            self._document = "yaml"
        elif _JSON_START_PATTERN.match(line) and '"msg"' not in line[:300]:
            self._document = "json"
        else:
            return False
        self._indent, self.paste.has_documents = raw.removesuffix(line), True
        return True

    def _read_line(self, raw: str) -> bool:
        line = " ".join(raw[:_MAX_ROW_CHARS].split())
        was_in_stack, self._is_in_stack = self._is_in_stack, False
        if _FENCE_PATTERN.fullmatch(line):
            return True
        if _OMISSION_PATTERN.match(line):
            self._has_printed = True
            return False
        line = _URL_CREDENTIALS_PATTERN.sub("", line.strip("` ").replace("│", "|"))
        if self._read_output(line.removeprefix("# ")):
            self._has_printed = True
            return True
        is_continued = self._command.endswith("\\") and not self._has_printed and not _is_log_line(line)
        if is_continued or _PROMPT_PATTERN.match(line) or _BARE_COMMAND_PATTERN.match(line):
            self._note_unread_fault(line)
            self._keep_line(_SEARCH_PATTERN.sub("", line), LineRole.TEXT)  # It may be a heading.
            self._read_command(line)
            return True
        self._has_printed = True
        line = UNDATED_PREFIX_PATTERN.sub("", line)
        is_dated = _is_log_line(raw.lstrip())
        report = None if is_dated or KLOG_PATTERN.match(line) else oc_lines.parse_member_report(line)
        self._is_in_stack = line.startswith(PANIC_PREFIXES) or (was_in_stack and not is_dated and not report)
        if is_dated or self._is_in_stack:
            self.paste.is_log_indented |= raw[0].isspace() and not self.paste.log_lines
            is_frame = was_in_stack and not is_dated and ".go:" in line
            self.paste.log_lines.append("\t" * is_frame + raw.strip().strip("`"))
            is_own = self._is_in_stack or _ETCD_LOG_PATTERN.search(line[:_MAX_HEADER_CHARS])
            self._keep_line(raw, LineRole.ETCD_LOG if is_own else LineRole.LOG)
            return True
        if report:
            self._output = None
        return report is not None and self._add_row(report)

    def _read_command(self, line: str) -> None:
        if self._command.endswith("\\") and not self._has_printed:
            line = self._command[-_MAX_ROW_CHARS:-1] + line
        elif self._command.endswith("alarm list") and not self._has_printed:
            if _PROMPT_PATTERN.match(line):  # Without prompts, this may be a list of commands to run.
                self._open_output(OutputKind.ALARMS)
        elif not self._header:
            self._close_output()
        self.finish_command()
        self._start_command(line)
        self.paste.has_commands |= "etcdctl" in line
        if _CHANGE_PATTERN.search(line):
            self.paste.last_change_line = self._number

    def _read_output(self, line: str) -> bool:
        if line.startswith("{"):
            return self._read_client_warning(line)
        if _BORDER_PATTERN.fullmatch(line):
            self._close_output()
            return True
        if line.startswith("|") and self._read_table_line(line):
            return True
        if parsed := etcdctl_lines.parse_plain_line(line):
            return self._add_endpoint(*parsed)
        if alarm := _ALARM_PATTERN.search(line):  # alarm disarm prints those that it has cleared.
            if "disarm" not in self._command:
                return self._add_row(make_alarm_row(alarm[1]))
            self.paste.disarmed_alarms.add(alarm[1])
            return True
        if _CHANGE_RESULT_PATTERN.match(line):
            self.paste.last_change_line, self._output = self._number, None
            return True
        if oc_lines.HEADER_PATTERN.match(line):
            self._oc_header, self._output = line, None
            return True
        if row := oc_lines.parse_oc_line(line, self._command + self._oc_header):
            return self._add_row(row)
        return self._read_error(line)

    def _read_table_line(self, line: str) -> bool:
        cells = [cell.strip() for cell in line.split("|")[1:-1]]
        if etcdctl_lines.is_table_header(cells):
            if self._output and not all(endpoint.status_failure for endpoint in self._output.endpoints):
                self._output = None
            self._header, self._cells, self._is_unbroken = cells, [], True
            return True
        # etcdctl wraps a long error into further rows.
        is_continued = bool(cells) and not cells[0] and len(cells) == len(self._cells)
        if is_continued:
            cells = [" ".join(pair).strip()[:_MAX_ROW_CHARS] for pair in zip(self._cells, cells, strict=True)]
        parsed = etcdctl_lines.parse_cells(cells, self._header)
        if parsed and is_continued and self._output and self._output.endpoints:
            self._output.endpoints.pop()
        is_added = parsed is not None and self._add_endpoint(*parsed)
        self._cells = cells if is_added else []
        return is_added and line.endswith("|")

    def _read_client_warning(self, line: str) -> bool:
        """etcdctl reports every failure as a timeout. Only its warning has the reason."""
        if "retrying of unary invoker failed" not in line:
            return False
        if match := _DIAL_PATTERN.search(line) or _HANDSHAKE_PATTERN.search(line):
            self._dial_errors[match[1]] = match[2]
        self._warning_lines.append(OtherLine(self._number, line, LineRole.TEXT))
        return True

    def _read_error(self, line: str) -> bool:
        is_of_etcdctl = line.startswith("Error: ") and (
            "etcdctl" in self._command or bool(self._warning_lines)
        )
        if not is_of_etcdctl and not _ERROR_PATTERN.match(line):
            return False
        self._has_failure = True
        checks = self._output.endpoints if self._output else []
        is_explained = self._has_json_failure or any(not x.has_passed or x.errors for x in checks)
        if "unhealthy cluster" in line and "etcdserver" not in line and is_explained:
            return True
        if _CHANGE_PATTERN.search(self._command):
            self.paste.last_change_line = 0
        if "database space exceeded" in line:
            return self._add_row(replace(make_alarm_row("NOSPACE"), is_from_error=True))
        own = [OtherLine(self._number, line, LineRole.TEXT)] if has_error_of_etcd(line) else []
        if explaining := own or self._list_server_warnings():  # like the same error in any other text
            self.paste.other_lines += explaining
            self.paste.unread_lines += (other.number for other in explaining)
            self.paste.has_unread_fault, self._is_unbroken, self._warning_lines = True, False, []
            return True
        detail = "; ".join(map(": ".join, self._dial_errors.items()))
        cause = stderr_causes.find_cause(f"{detail}\n{line}", quotes=False)
        row = PastedRow(OutputKind.ERROR, line, line, is_failing=True, detail=detail)
        return self._add_row(replace(row, meaning=cause.message) if cause else row)

    def _add_endpoint(self, kind: OutputKind, endpoint: PastedEndpoint) -> bool:
        self._endpoint_count += 1
        if self._endpoint_count > MAX_ENDPOINTS:
            return False
        earlier = self._output.endpoints if self._output else []
        if any(known.urls == endpoint.urls and is_same_member(known, endpoint) for known in earlier):
            self._output = None  # The command was repeated.
        if endpoint.status_failure or endpoint.health_failure:
            self._has_failure = True
            endpoint = replace(endpoint, dial_error=self._dial_errors.get(get_address(endpoint.urls[0])))
        if output := self._open_output(kind):
            output.endpoints.append(endpoint)
            output.is_whole = False
        self._has_failure |= kind is OutputKind.HEALTH and bool(endpoint.is_learner)  # It refuses the check.
        self._cells = []
        return output is not None

    def _add_row(self, row: PastedRow) -> bool:
        if output := self._open_output(row.kind):
            is_older = row.kind is OutputKind.CONTAINERS and row.name in output.rows  # The newest is first.
            output.rows[row.name] = output.rows[row.name] if is_older else row
            output.is_filtered = "|" in self._command
            output.has_start = self._is_unbroken and oc_lines.lists_all_nodes(self._command, len(output.rows))
        return output is not None

    def _open_output(self, kind: OutputKind) -> Output | None:
        if self._output is None or self._output.kind is not kind:
            if len(self.paste.outputs) == MAX_OUTPUTS:
                return None
            self._output = Output(kind, self._number, follows_change=bool(self.paste.last_change_line))
            self.paste.outputs.append(self._output)
            if kind is not OutputKind.ERROR:
                self.paste.last_change_line = 0
        return self._output

    def _close_output(self) -> None:
        if self._output and self._is_unbroken and "|" not in self._command:  # as through grep or head
            self._output.is_whole = True


def _is_log_line(line: str) -> bool:
    if line.startswith("[pod/"):
        return True
    entries = [] if KLOG_PATTERN.match(line) else LogParser("", time.time()).parse([line.strip("`")])
    return any(entry.has_own_time for entry in entries)
