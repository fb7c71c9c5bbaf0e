"""The condition that a backup is still on this machine while other copies are made from it."""

from collections.abc import Iterable

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import translate_os_errors
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.downloads.download import BackupPathsResolver
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Condition, Step, StepContext

_ADVICE = "Take another backup, or copy this one from the cluster again."


def make_local_copy_condition(resolve_paths: BackupPathsResolver, steps: Iterable[Step]) -> Condition:
    """Return the condition for those of ``steps`` that write to a host or a store."""
    keys = frozenset(step.key for step in steps if step.changes and not step.transient)
    return Condition("local copy is verified", _check_local_copy(resolve_paths), keys)


@precheck(Refusal.BAD_BACKUP)
def _check_local_copy(context: StepContext, resolve_paths: BackupPathsResolver) -> CheckResult:
    """Check the manifest and that the files exist. Every transfer compares their digests itself."""
    directory = resolve_paths(context).directory
    with translate_os_errors(f"{directory} cannot be read"):
        names = {path.name for path in directory.glob("*")}
    if not any(name.endswith(MANIFEST_SUFFIX) for name in names):
        return CheckResult(False, f"{directory} has no manifest, so its backup is not verified. {_ADVICE}")
    _, manifest = manifests.load_manifest(directory)
    if not manifest.is_good:
        return CheckResult(False, f"The backup in {directory} has since failed a check. Take another backup.")
    for file in manifest.files:
        if file.name not in names:
            return CheckResult(False, f"{directory / file.name} has been removed. {_ADVICE}")
    return CheckResult(True, f"The backup in {directory} is verified.")
