"""Finds the provider for a decision."""

from collections.abc import Iterator, Mapping

from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.replace.bare_metal.provider import BareMetalProvider
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.machine_provider import MachineProvider
from etcdtui.procedures.replace.manual_provider import ManualProvider
from etcdtui.procedures.replace.provider import HostProvider
from etcdtui.procedures.replace.steps import operator_steps


class KeptHostProvider(HostProvider):
    def summarize(self) -> str:
        return "stays, old data is kept" if self._decision.needs_successor else "not touched"

    def make_provide_steps(self) -> Iterator[Step]:
        yield operator_steps.make_redeploy_step(self._decision)


_PROVIDERS: Mapping[MachineReplacement, type[HostProvider]] = {
    MachineReplacement.NONE: KeptHostProvider,
    MachineReplacement.BY_HAND: ManualProvider,
    MachineReplacement.MACHINE_API: MachineProvider,
    MachineReplacement.MACHINE_SET: MachineProvider,
}


def get_provider(decision: ReplaceDecision) -> HostProvider:
    if decision.platform.bare_metal:
        return BareMetalProvider(decision)
    return _PROVIDERS[decision.platform.rebuild](decision)
