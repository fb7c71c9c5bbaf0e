"""The type check rejects the misuse of ``Unknown``."""

import re
import subprocess
import sys

import pytest

from tests.support.source_calls import PACKAGE

pytestmark = pytest.mark.tier("ci")

# Each comment is the code of the error that its line must get.
SAMPLE = """\
from etcdtui.model.sources.unknown import Unknown, get_seen, is_absent

class Rules:
    @staticmethod
    def misuse(machines: tuple[str, ...] | Unknown, node: str | Unknown | None, gap: Unknown | None) -> None:
        if not machines:  # unknown-truth
            print()
        for _ in range(2):
            if gap:  # unknown-truth
                print()
        print(machines or ())  # unknown-truth
        print([fact for fact in [node] if fact])  # unknown-truth
        print(any(fact for fact in [node]))  # unknown-truth
        print(node is not None)  # unknown-none
        print(1 if node is None else 2)  # unknown-none
        print(len(machines))  # arg-type

def use(node: str | Unknown | None, gap: Unknown | None) -> None:
    print(gap is None, is_absent(node), get_seen(node, None) is not None)
    print(not isinstance(node, Unknown) and node is not None)
    if isinstance(node, Unknown) or not node:
        print()
"""


def test_truth_tests_and_comparisons_with_none_are_rejected_also_on_a_second_run(tmp_path):
    sample, config = tmp_path / "sample.py", tmp_path / "mypy.ini"
    sample.write_text(SAMPLE)
    config.write_text("[mypy]\nfollow_imports = silent\n")
    expected = {(str(n), line.split("# ")[1]) for n, line in enumerate(SAMPLE.splitlines(), 1) if "#" in line}
    options = [f"--config-file={config}", f"--cache-dir={tmp_path / 'cache'}"]
    command = [sys.executable, "-m", "tests.tools.check_types", *options, sample]
    for _ in range(2):
        result = subprocess.run(command, cwd=PACKAGE.parent, capture_output=True, text=True)
        assert set(re.findall(r":(\d+): error: .*\[(.+)\]", result.stdout)) == expected, result.stderr
        assert result.returncode == 1
