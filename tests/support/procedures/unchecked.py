"""Plans whose changes need no conditions, for tests of what happens without any."""

from dataclasses import fields
from typing import Any

from etcdtui.procedures.engine.procedure import Procedure


class UncheckedProcedure(Procedure):
    def _require_conditions(self) -> None:
        pass


def replace_unchecked(plan: Procedure, **changes: Any) -> Procedure:
    values = {field.name: getattr(plan, field.name) for field in fields(plan)}
    return UncheckedProcedure(**(values | changes))
