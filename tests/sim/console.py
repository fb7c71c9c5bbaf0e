"""The command line with ``--yes`` in place of a user."""

import io

from etcdtui.cli.runs.headless import Console
from tests.sim.user import User


class YesFlag(User):
    def __init__(self, procedure):
        super().__init__()
        self._console = Console(procedure, yes=True, out=io.StringIO())

    @property
    def last_line(self):
        return self._console.out.getvalue().splitlines()[-1]

    def _choose_answer(self, question):
        return None  # the console answers

    def __call__(self, event):
        super().__call__(event)
        self._console.engine = self.run
        self._console(event)
