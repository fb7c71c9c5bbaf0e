"""Provides a host that the user installs."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.procedures.engine.procedure import ManualCommand, ManualTask, Step
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.host_names import describe_kept_hosts, describe_old_host
from etcdtui.procedures.replace.provider import HostProvider
from etcdtui.procedures.replace.steps import join_steps


class ManualProvider(HostProvider):
    """The user installs the host."""

    def summarize(self) -> str:
        decision = self._decision
        if not decision.needs_successor:
            return "leaves the cluster"
        if decision.platform.existing_host:
            return f"{decision.platform.existing_host} takes its place"
        if decision.platform.is_host_reinstalled:
            return "already reinstalled, you restart its kubelet"
        return "you install a new one, then power this one off" if decision.is_exchange else "rebuilt by you"

    def make_provide_steps(self) -> Iterator[Step]:
        decision = self._decision
        step = join_steps.make_new_host_step(decision)
        if decision.platform.existing_host:
            yield step
        elif decision.platform.is_host_reinstalled:
            yield replace(
                step,
                title=f"Restart the kubelet on {decision.name}",
                explanation="A kubelet creates its Node only when it starts.",
                action=ManualTask((ManualCommand("sudo systemctl restart kubelet", decision.host),)),
            )
        else:
            title = "Install a new host" if decision.is_exchange else "Rebuild the host"
            yield replace(
                step, title=title, explanation=_describe_manual_rebuild(decision), action=ManualTask()
            )


def _describe_manual_rebuild(decision: ReplaceDecision) -> str:
    node = decision.name
    advice = (
        f"First power off the old {describe_old_host(decision)}: it must not start again with its old disk. "
        f"Keep {describe_kept_hosts(decision)} running."
    )
    if decision.is_exchange:
        advice = (
            f"Give it a new name and address, add it to DNS and the load balancers, and leave {node} running."
        )
    return Advice(
        f"Boot a new host with empty disks and the control plane's Ignition config, the way {node} "
        "was built (BMC, PXE or ISO).",
        advice,
    )
