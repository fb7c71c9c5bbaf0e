"""Fails a test in which a step writes to the API without having declared the permission."""

from etcdtui.lab.api.rbac import get_required_permission
from etcdtui.openshift.permissions import BARE_METAL_PERMISSIONS, WRITE_PERMISSIONS
from etcdtui.procedures.engine.local_work import Worker

_METHOD_BY_CALL = {"create": "POST", "patch": "PATCH", "put": "PUT", "delete": "DELETE"}
_CHECKED_BY_DOCTOR = (*BARE_METAL_PERMISSIONS, *(p for each in WRITE_PERMISSIONS.values() for p in each))


def is_covered(required, permissions):
    return any(
        (p.verb, f"{p.resource}/{p.subresource}".rstrip("/"), p.group, p.namespace)
        == (required.verb, required.resource, required.group, required.namespace)
        and p.name in ("", required.name)
        for p in permissions
    )


class _CheckedApi:
    def __init__(self, api, step):
        self._api, self._step = api, step

    def __getattr__(self, name):
        call = getattr(self._api, name)

        def check_and_write(path, *args, **options):
            required, step = get_required_permission(_METHOD_BY_CALL[name], path), self._step
            assert is_covered(required, step.all_permissions), f"“{step.key}” does not declare {required}"
            assert is_covered(required, _CHECKED_BY_DOCTOR), f"doctor does not check {required}"
            return call(path, *args, **options)

        return check_and_write if name in _METHOD_BY_CALL else call


class _CheckedContext:
    def __init__(self, context, step):
        self._context, self._step = context, step

    def __getattr__(self, name):
        return getattr(self._context, name)

    def get_api_client(self):
        return _CheckedApi(self._context.get_api_client(), self._step)


def forbid_undeclared_writes(monkeypatch):
    initialise = Worker.__init__

    def initialise_with_check(worker, session, context, step, *args):
        initialise(worker, session, _CheckedContext(context, step), step, *args)

    monkeypatch.setattr(Worker, "__init__", initialise_with_check)
