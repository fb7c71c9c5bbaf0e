"""A release is tagged only after every test has passed on its commit."""

import subprocess

import pytest

from etcdtui import __version__
from tests.support.parts import PART_BY_NAME
from tests.tools.tag_release import tag_release

pytestmark = pytest.mark.tier("ci")


@pytest.mark.parametrize("fault", [None, "missing part", "later commit", "changed file"])
def test_commit_is_tagged_only_if_ci_and_every_part_have_passed_on_it(tmp_path, fault):
    def run_git(*arguments):
        return subprocess.check_output(["git", *arguments], cwd=tmp_path, text=True).strip()

    run_git("init", "--quiet")
    run_git("config", "user.name", "Tester")
    run_git("config", "user.email", "tester@example.com")
    (tmp_path / ".git/info/exclude").write_text("build/\n")
    run_git("commit", "--quiet", "--allow-empty", "--message", "Release")
    (passes := tmp_path / "build/passed" / run_git("rev-parse", "HEAD")).mkdir(parents=True)
    for name in ("ci", *PART_BY_NAME):
        (passes / name).touch()
    if fault == "missing part":
        (passes / "rig-restore").unlink()
    elif fault == "later commit":
        run_git("commit", "--quiet", "--allow-empty", "--message", "Late fix")
    elif fault == "changed file":
        (tmp_path / "new.py").touch()
    assert bool(tag_release(tmp_path)) is bool(fault)
    assert run_git("tag") == ("" if fault else f"v{__version__}")
    assert tag_release(tmp_path), "a second attempt is refused too"
