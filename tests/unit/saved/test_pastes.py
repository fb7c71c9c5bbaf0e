"""What ``--from`` makes of pasted output of etcdctl and oc."""

import json
import random
import re
import textwrap

import pytest

from etcdtui.cli.health.diagnose_output import print_result
from etcdtui.cli.health.status_text import format_status, status_to_json
from etcdtui.errors import ConfigError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.monitoring.saved.loading import load_saved_cluster

URLS = {name: f"https://192.0.2.{number}:2379" for number, name in enumerate("abc", 1)}
STATUS_HEADER = (
    "ENDPOINT, ID, VERSION, DB SIZE, IS LEADER, IS LEARNER, RAFT TERM, RAFT INDEX, RAFT APPLIED INDEX, ERRORS"
)


def make_table(header, rows):
    first, *others = (f"| {row.replace(', ', ' | ')} |\n" for row in (header, *rows.splitlines()))
    return "+----+----+\n".join(("", first, "".join(others), ""))


def make_status(names="abc", leader="a", errors=""):
    return "".join(
        f"{URLS[n]}, {n * 16}, 3.5.14, 210 MB, {str(n == leader).lower()}, false, 7, 90000, 90000, {errors}\n"
        for n in names
    )


def make_health(failed="", error="context deadline exceeded"):
    passed = "healthy: successfully committed proposal: took = 8.1ms"
    results = dict.fromkeys(failed, f"unhealthy: failed to commit proposal: {error}")
    lines = (f"{url} is {results.get(name, passed)}\n" for name, url in URLS.items())
    return "sh-5.1# etcdctl endpoint health\n" + "".join(lines)


def make_silence(names):
    return "".join(f"Failed to get the status of endpoint {URLS[name]} (timeout)\n" for name in names)


def make_nodes(names):
    return "".join(f"cp-{name}   Ready   master   9d\n" for name in names)


MEMBER_ROWS = "".join(f"{n * 16}, started, cp-{n}, {url[:-2]}80, {url}, false\n" for n, url in URLS.items())
MEMBERS = make_table("ID, STATUS, NAME, PEER ADDRS, CLIENT ADDRS, IS LEARNER", MEMBER_ROWS)
STATUS = make_table(STATUS_HEADER, make_status())
ONE_SILENT = make_silence("c") + make_table(STATUS_HEADER, make_status("ab"))
LEADERLESS = make_status("a", "", "etcdserver: no leader")
NO_LEADER = make_silence("bc") + LEADERLESS
ONE_MEMBER = f"$ etcdctl member list\n{MEMBER_ROWS.splitlines()[0]}\n"
REFUSALS = "".join(
    '{"level":"warn","msg":"retrying of unary invoker failed",'
    f'"error":"dial tcp 192.0.2.{number}:2379: connect: connection refused"}}\n'
    for number in (2, 3)
)
ALARM = "memberID:12 alarm:NOSPACE\n"
PODS = "etcd-guard-cp-a   0/1   Error   0   9d\netcd-cp-c   3/4   CrashLoopBackOff   14 (2m ago)   9d\n"
REPORT = "2 of 3 members are available, cp-c is unhealthy\n"
OPERATOR = """apiVersion: config.openshift.io/v1
kind: ClusterOperator
metadata:
  name: etcd
status:
  conditions:
  - message: 'EtcdMembersAvailable: 3 members are available'
    status: "True"
    type: Available
"""
PANIC = "panic: freepages: failed to get all reachable pages (page 9: out of bounds: 4)\n"
QUOTA_LOG = (
    'May 06 11:00:10 cp-a etcd[7]: {"level":"warn","ts":"2022-05-06T11:00:10.000+0200",'
    '"msg":"failed to apply request","error":"etcdserver: no space"}\n'
)
EXITED = f"{'1a' * 7}   {'9f' * 7}   2 minutes ago   Exited   etcd   31   {'3c' * 7}   etcd-cp-a\n"
RUNNING = EXITED.replace("Exited", "Running")
HEALTHY = MEMBERS + STATUS + make_health()
# The paste, its headline, and what the answer must say
CASES = {
    "all three": (MEMBERS + STATUS + make_health(), "HEALTHY", "3/3 healthy, tolerates 1"),
    "members": (MEMBER_ROWS, "UNKNOWN", "lists 3 members"),
    "status": (STATUS, "UNKNOWN", "answered, leader, etcd 3.5.14, database 200M"),
    "list without ends": (STATUS + make_health() + "...\n" + MEMBER_ROWS, "UNKNOWN", "how many members"),
    "cut status": (MEMBERS + make_status("b"), "UNKNOWN", "1 endpoint answered"),
    "silent": (MEMBERS + ONE_SILENT, "DEGRADED", "cp-c did not answer"),
    "unhealthy": (MEMBERS + STATUS + make_health("c"), "DEGRADED", "2/3 healthy"),
    "health table": (
        make_table("ENDPOINT, HEALTH, TOOK, ERROR", "a:1, true, 1.5s, \nb:1, false, 5s, timeout"),
        "DEGRADED",
        "took 1.5 s on a:1",
    ),
    "masked": (re.sub(r"192\S+:", "x.x.x.x:", make_health("a")), "DEGRADED", "another endpoint"),
    "none reached": (make_health("abc"), "UNKNOWN", "Quorum may be lost"),
    "partition": (NO_LEADER, "UNKNOWN", f"Bring back {URLS['b']} or {URLS['c']}"),
    "leader after failed checks": (make_health("abc") + MEMBERS + STATUS, "UNKNOWN", "Quorum may be lost"),
    "all pods crash": (
        "".join(PODS.replace("cp-c", f"cp-{n}") for n in "abc"),
        "UNKNOWN",
        "Quorum may be lost",
    ),
    "member without a node": (
        f"{MEMBERS}$ oc get nodes\n{make_nodes('bcd')}",
        "UNKNOWN",
        "Without member  cp-d",
    ),
    "no quorum": (REFUSALS + NO_LEADER, "NO QUORUM", "Do not restore yet"),
    "wrong port": (
        MEMBERS + (REFUSALS + make_silence("bc")).replace("2379", "4001") + LEADERLESS,
        "UNKNOWN",
        "→ Do not restore yet",
    ),
    "loopback": (
        (REFUSALS + NO_LEADER).replace("192.0.2.2", "127.0.0.1"),
        "UNKNOWN",
        f"Bring back {URLS['c']} (",
    ),
    "masked repeats": (re.sub(r"192[\d.]+|a{16}", "xxx", LEADERLESS) * 3, "UNKNOWN", "unless other members"),
    "omitted members": (f"{ONE_MEMBER}# ...\n{LEADERLESS}", "UNKNOWN", "not read in line 3."),
    "one voter": (f"{ONE_MEMBER}$\na Ready master 9d\nb Ready master 9d\n", "DEGRADED", "1 member for 2"),
    "only warnings": (MEMBERS + STATUS + make_health() + REFUSALS, "UNKNOWN", "not read in lines 19-20"),
    "planned commands": (f"{ALARM}etcdctl alarm list\netcdctl defrag\n", "NO WRITES", "NOSPACE"),
    "report after panic": (PANIC + REPORT, "DEGRADED", "cp-c is down"),
    "cut role": (MEMBER_ROWS + "d1, unstarted, , https://d:2380\n", "DEGRADED", "unless it is a learner"),
    "many paths": (f"{REPORT}ls {'a/b/c/d ' * 40}\n", "DEGRADED", "not read in line 2."),
    "learner": (make_health("c", "etcdserver: rpc not supported for learner"), "UNKNOWN", "2379: learner"),
    "unstarted": (MEMBER_ROWS + "d1, unstarted, , https://d:2380, , false\n", "DEGRADED", "has not started"),
    "3.6": (
        "a:1, a1, 3.6.9, 3.6.0, 7.9 GB, 1.1 GB, 86%, 8.6 GB, true, false, 2, 4, 4, , , false\n",
        "UNKNOWN",
        "92% of its quota",
    ),
    "lag": (make_status("a") + make_status("b").replace("90000", "9"), "UNKNOWN", "89,991 entries"),
    "wrapped alarm": (
        make_table(STATUS_HEADER, make_status("a", errors="memberID:12") + ", " * 9 + "alarm:NOSPACE"),
        "NO WRITES",
        "has reached its quota",
    ),
    "alarm in health": (make_health("abc", "Active Alarm(s): CORRUPT"), "NO WRITES", "Alarm CORRUPT"),
    "disarmed": (
        f"{ALARM}$ etcdctl alarm disarm\n{ALARM}$ etcdctl alarm list\n$\n",
        "UNKNOWN",
        "none listed",
    ),
    "cured": (make_health("c") + make_health(), "UNKNOWN", f"before line 6 ({URLS['c']} failed"),
    "broken later": (MEMBERS + STATUS + make_health() + make_health("b"), "DEGRADED", "another moment"),
    "two clusters": (
        make_health("c") + make_health().replace("192.0.2", "203.0.113"),
        "UNKNOWN",
        "or cluster",
    ),
    "two leaders": (make_status("a") + make_status("b", "b"), "UNKNOWN", "different leaders"),
    "client error": ("$ etcdctl member list\nError: timeout\n", "UNKNOWN", "A command failed"),
    "pods": (PODS, "DEGRADED", "Not ready: etcd-cp-c."),
    "nodes": (
        "w   NotReady   worker   9d\ncp-c   NotReady   master   9d   v1.30.1\n",
        "UNKNOWN",
        "ready: cp-c.",
    ),
    "machines": (
        "NAME   PHASE   TYPE\nm-0   Running   big   9d   cp-c   stopped\n",
        "UNKNOWN",
        "m-0 is not running",
    ),
    "csr": (
        "csr-1   8m   signer   system:node:cp-c   <none>   Pending\n",
        "UNKNOWN",
        "1 certificate request",
    ),
    "operators": (
        f"etcd   4.18.1   True   False   True   9d   EtcdMembersDegraded: {REPORT}",
        "DEGRADED",
        "cp-c is down",
    ),
    "report": (REPORT, "DEGRADED", "cp-c is down"),
    "minority": ("1 of 3 members are available\n", "UNKNOWN", "Quorum may be lost"),
    "good report": ("3 members are available\n", "NOT CHECKED", "3/3 available"),
    "outdated YAML": (OPERATOR + ONE_SILENT, "DEGRADED", f"{URLS['c']} did not answer"),
    "remark": (f"Please help\n{REPORT}", "DEGRADED", "not read in line 1."),
    "pods and log": (f"{PODS}$ oc logs etcd-cp-c\n{PANIC}", "DEGRADED", "database corrupt"),
    "lone leader": (make_silence("bc") + make_status("a"), "DEGRADED", "claims to lead, but no majority"),
    "followed leader": (ONE_SILENT, "DEGRADED", "still has a leader"),
    "fault at prompt": (f"{HEALTHY}sh-5.1# {ALARM}", "UNKNOWN", "database at its quota"),
    "fault after backslash": (f"{HEALTHY}$ oc logs \\\n{PANIC}", "UNKNOWN", "database corrupt"),
    "fault in comment": (f"{HEALTHY}# {REPORT}", "UNKNOWN", "reports that cp-c fails its health check"),
    "comment after YAML": (f"{HEALTHY}{OPERATOR}# {REPORT}", "UNKNOWN", "not read in line 28."),
    "search for fault": (f"{HEALTHY}$ oc get nodes | grep NotReady\n", "HEALTHY", "3/3"),
    "list before log": (MEMBER_ROWS + QUOTA_LOG, "UNKNOWN", "output from line 1 on"),
    "table after log": (QUOTA_LOG + MEMBERS, "UNKNOWN", "output from line 5 on"),
    "four nodes": (
        HEALTHY + "".join(f"{n} Ready master 9d\n" for n in "abcd"),
        "DEGRADED",
        "3 members for 4",
    ),
    "earlier alarm": (make_health("abc") + ALARM + HEALTHY, "UNKNOWN", "(alarm NOSPACE;"),
    "only disarmed": (f"$ etcdctl alarm disarm\n{ALARM}{STATUS}", "UNKNOWN", "NOSPACE had been raised"),
    "bare panic": (PANIC, "UNKNOWN", "replace the member, if"),
    "journal": (QUOTA_LOG, "UNKNOWN", "2022-05-06 09:00"),
    "edited status": (
        MEMBERS.replace("started | cp-c", "unreachable | cp-c"),
        "UNKNOWN",
        "cp-c is listed as “unr",
    ),
    "panic without its time": (f"stderr F {PANIC}", "UNKNOWN", "database corrupt"),
    "exited container": (
        EXITED + RUNNING,
        "UNKNOWN",
        "etcd in etcd-cp-a has exited (created 2 minutes ago, re",
    ),
    "restarted container": (RUNNING + EXITED, "UNKNOWN", "show no fault of etcd"),
    "only exited containers": (f"$ crictl ps --state exited\n{EXITED}", "UNKNOWN", "show no fault of etcd"),
    "init container": (EXITED.replace(" etcd ", " setup "), "UNKNOWN", "show no fault of etcd"),
    "rejected write": (
        "Error: etcdserver: mvcc: database space exceeded\n",
        "NO WRITES",
        "Read: an error mess",
    ),
    "error with a cause": ("Error: etcdserver: no leader\n", "UNKNOWN", "the member has no leader"),
    "start script": (MEMBER_ROWS + "Error: unhealthy cluster\n" + QUOTA_LOG, "UNKNOWN", "disarm the NOSPACE"),
}
VARIANTS = (
    lambda text: text.replace("\n", "\r\n"),
    lambda text: text.replace("\n", "\r"),
    lambda text: re.sub(r"(?<=\S)   ", "\t", text),
    lambda text: text.replace(" ", "\xa0"),
    lambda text: re.sub(r"(etcd|true)", "\x1b[01;31m\x1b[K\\1\x1b[m\x1b[K", text),
    lambda text: textwrap.indent(text, "    "),
    lambda text: textwrap.indent(text, "\t"),
    lambda text: textwrap.indent(text, "> "),
    lambda text: f"```console\n{text}```",
)


@pytest.fixture
def assess(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def assess_texts(*texts):
        paths = [tmp_path / f"paste{number}" for number in range(len(texts))]
        for path, text in zip(paths, texts, strict=True):
            path.write_bytes(text.encode())
        return assess_cluster(load_saved_cluster(paths).view)

    return assess_texts


def summarize(assessment):
    return assessment.headline, assessment.health.summary, [finding.key for finding in assessment.findings]


@pytest.mark.parametrize("name", CASES)
def test_paste_and_its_variants_get_the_right_answer(assess, name):
    text, headline, phrase = CASES[name]
    assessment = assess(text)
    assert assessment.headline[0] == headline
    assert phrase in "\n".join(format_status(assessment))
    for make_variant in VARIANTS:
        assert summarize(assess(make_variant(text))) == summarize(assessment), make_variant(text)


def test_json_has_what_the_tables_show_and_no_stand_ins(assess):
    status = status_to_json(assess(MEMBERS, ONE_SILENT, make_health("c")))
    assert (status["source"], status["leader"], status["voters_well"]) == ("output", "cp-a", 2)
    assert [(m["id"], m["state"], m["db_size"], m["revision"]) for m in status["members"][1:]] == [
        ("b" * 16, "healthy", 210_000_000, None),
        ("c" * 16, "no answer", None, None),
    ]


def test_degraded_operator_without_a_time_is_not_waited_for(assess):
    steps = assess("etcd   4.18.1   True   True   True   9d   NodeControllerDegraded: not ready\n").next_steps
    assert [step.kind for step in steps] == ["by-hand"]


def test_summary_of_an_endpoint_has_no_password_or_control_character(assess):
    assessment = assess("https://root:hunter2@a\x9b:2379 is unhealthy: timeout\n")
    assert "hunter2" not in json.dumps(status_to_json(assessment))
    assert assessment.health.summary.isprintable()


def test_failing_operator_row_beside_healthy_yaml_keeps_its_message(assess):
    assessment = assess(f"{OPERATOR}$ oc get co\netcd 4.18.1 True False True 9d the disk is slow\n")
    assert "the disk is slow" in "".join(format_status(assessment))


def test_status_of_a_paste_repeats_no_step_and_calls_no_table_missing(assess):
    text = "".join(format_status(assess(f"{NO_LEADER}cp-a Ready master 9d\n")))
    assert text.count("Do not reboot") == 1
    assert "the nodes" not in text


@pytest.mark.parametrize(
    "nodes",
    [
        make_nodes("bc"),
        f"$ oc get nodes cp-b cp-c\n{make_nodes('bc')}$\n",
        f"$ oc get nodes\n{make_nodes('ab')}",
        f"$ oc get nodes\n...\n{make_nodes('bc')}$\n",
        f"$ oc get nodes -l node-role.kubernetes.io/master\n{make_nodes('bc')}$\n",
        f"$ oc get nodes\n{make_nodes(['a.example.com', 'b', 'c'])}$\n",
        make_nodes("abd") + "NAME   STATUS   ROLES   AGE\n" + make_nodes("abc"),
    ],
)
def test_list_of_nodes_that_may_be_partial_or_old_gives_no_warning(assess, nodes):
    assert {finding.severity for finding in assess(f"{MEMBERS}$\n{nodes}").findings} == {"advice"}


def test_files_that_contradict_each_other_are_refused(assess):
    with pytest.raises(ConfigError, match="endpoint health in paste0 and paste1"):
        assess(make_health(), make_health("c"))


def damage(text, rng):
    lines = text.splitlines(keepends=True)
    index = rng.randrange(len(lines))
    line = lines[index]
    cut = rng.randrange(len(line))
    noise = rng.choice(("\n", "|", ", ", "9" * 5000, "²", "\x1b", "\0", "{", "\\\n", "[/]", "\n$ "))
    lines[index] = rng.choice(
        ("\n", line * 2, line[cut:], line[:cut] + "\n", line[:cut] + noise + line[cut:])
    )
    return "".join(lines)


@pytest.mark.tier("ci")
@pytest.mark.parametrize("seed", range(3))
def test_damaged_paste_raises_no_bug_and_never_hides_a_failed_member(assess, seed):
    rng = random.Random(seed)
    texts = [text for text, _, _ in CASES.values()]
    for attempt in range(150):
        has_failed_member = attempt % 2
        failure = rng.choice(([ONE_SILENT, make_health()], [STATUS, make_health(rng.choice("abc"))]))
        text = "".join(rng.sample([MEMBERS, *failure] if has_failed_member else texts, 3))
        for _ in range(rng.randrange(5)):
            text = damage(text, rng)
        try:
            assessment = assess(text)
        except ConfigError:
            continue
        assert "internal-error" not in json.dumps(status_to_json(assessment)), text
        assert "\x1b" not in "".join(format_status(assessment)), text
        print_result(assessment.view, None, as_json=False)
        assert not has_failed_member or assessment.health.level.label != "HEALTHY", text
