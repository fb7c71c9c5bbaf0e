"""Python runs this at the start of each child process of a live test, which has this directory in PYTHONPATH.

It imports nothing of etcdtui: the child loads the program as it would for a user.
"""

import os
import sys
from importlib.machinery import PathFinder, SourceFileLoader

import slowness_limits

EXCEPTIONS_FILE = os.environ.get("ETCDTUI_TEST_EXCEPTIONS_FILE")
SLOWNESS_FACTOR = float(os.environ.get("ETCDTUI_TEST_SLOWNESS_FACTOR", "1"))


class AdjustingLoader(SourceFileLoader):
    """Adjusts a module before any other can import names from it."""

    def exec_module(self, module):
        super().exec_module(module)
        if module.__name__ == "etcdtui" and EXCEPTIONS_FILE:
            import exception_report

            exception_report.report_from_child(EXCEPTIONS_FILE)
        for name in slowness_limits.LIMITS.get(module.__name__, ()):
            setattr(module, name, getattr(module, name) * SLOWNESS_FACTOR)


class AdjustingFinder:
    @staticmethod
    def find_spec(name, path=None, target=None):
        if name != "etcdtui" and name not in slowness_limits.LIMITS:
            return None
        spec = PathFinder.find_spec(name, path, target)
        if spec is not None:
            spec.loader = AdjustingLoader(name, spec.origin)
        return spec


sys.meta_path.insert(0, AdjustingFinder)
