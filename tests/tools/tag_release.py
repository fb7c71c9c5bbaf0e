"""Tags the current commit with its version, if CI and every part have passed on it.

`.ci/run` records each pass on a clean checkout as the file ``build/passed/COMMIT/NAME``.
"""

import subprocess
import sys
from pathlib import Path

from etcdtui import __version__
from tests.support.parts import PART_BY_NAME


def tag_release(repository):
    """Return why the commit was not tagged, or ""."""

    def run_git(*arguments):
        return subprocess.check_output(["git", *arguments], cwd=repository, text=True).strip()

    if run_git("status", "--porcelain"):
        return "The checkout has changes. Commit them, and run the tests again."
    if run_git("tag", "--list", f"v{__version__}"):
        return f"The tag v{__version__} exists. Set a new version first."
    commit = run_git("rev-parse", "HEAD")
    passes = repository / "build/passed" / commit
    if missing := [name for name in ("ci", *PART_BY_NAME) if not (passes / name).exists()]:
        return f"These have not passed on {commit[:8]}: {' '.join(missing)}. Run them with .ci/run."
    run_git("tag", "--annotate", f"v{__version__}", "--message", f"etcdtui {__version__}")
    return ""


if __name__ == "__main__":
    sys.exit(tag_release(Path(__file__).parents[2]) or None)
