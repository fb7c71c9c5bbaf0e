"""Runs mypy, and also rejects two misuses of ``Unknown`` that mypy accepts.

    python -m tests.tools.check_types [MYPY OPTIONS]

A truth test of an unknown fact raises an error, and a comparison with None takes it for present. mypy has no
plugin hook for either, so this reads the types that it has inferred.
"""

import gc
import shutil
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from mypy import build, nodes, types
from mypy.errors import CompileError
from mypy.main import process_options
from mypy.server.subexpr import get_subexpressions

UNKNOWN = "etcdtui.model.sources.unknown.Unknown"
TRUTH_TEST = "This may be Unknown, which has no truth value. Use isinstance first  [unknown-truth]"
NONE_COMPARISON = "This may be Unknown, which would count as present. Use isinstance first  [unknown-none]"

InferredTypes = Mapping[nodes.Expression, types.Type]


def list_alternatives(type_: types.Type | None) -> list[types.ProperType]:
    return types.get_proper_types(types.flatten_nested_unions([type_])) if type_ is not None else []


def is_unknown(type_: types.ProperType) -> bool:
    return isinstance(type_, types.Instance) and type_.type.fullname == UNKNOWN


def is_builtin(expression: nodes.Expression, *names: str) -> bool:
    return isinstance(expression, nodes.NameExpr) and expression.fullname in [f"builtins.{n}" for n in names]


def find_statement_conditions(node: object) -> Iterator[nodes.Expression]:
    """Walk the statements by their attributes, because mypy's compiled visitors cannot be subclassed."""
    match node:
        case list():
            for item in node:
                yield from find_statement_conditions(item)
        case nodes.IfStmt():
            yield from node.expr
        case nodes.WhileStmt() | nodes.AssertStmt():
            yield node.expr
        case nodes.MatchStmt():
            yield from filter(None, node.guards)
    if isinstance(node, nodes.Statement):
        for name in (
            "defs",
            "items",
            "impl",
            "func",
            "body",
            "bodies",
            "handlers",
            "else_body",
            "finally_body",
        ):
            yield from find_statement_conditions(getattr(node, name, None))


def list_tested_operands(expression: nodes.Expression) -> list[nodes.Expression]:
    match expression:
        case nodes.UnaryExpr(op="not"):
            return [expression.expr]
        case nodes.OpExpr(op="and" | "or"):
            return [expression.left]
        case nodes.ConditionalExpr():
            return [expression.cond]
        case nodes.GeneratorExpr() | nodes.DictionaryComprehension():
            return [condition for conditions in expression.condlists for condition in conditions]
        case nodes.CallExpr(args=[argument]) if is_builtin(expression.callee, "bool", "any", "all"):
            return [argument.left_expr if isinstance(argument, nodes.GeneratorExpr) else argument]
    return []


def find_operands_compared_with_none(expression: nodes.Expression) -> Iterator[nodes.Expression]:
    if isinstance(expression, nodes.ComparisonExpr):
        for _, left, right in expression.pairwise():
            if is_builtin(right, "None"):
                yield left
            elif is_builtin(left, "None"):
                yield right


def find_misuses(tree: nodes.MypyFile, inferred: InferredTypes) -> Iterator[tuple[int, str]]:
    tested = list(find_statement_conditions(tree.defs))
    for expression in get_subexpressions(tree):
        tested += list_tested_operands(expression)
        for operand in find_operands_compared_with_none(expression):
            values = [
                t for t in list_alternatives(inferred.get(operand)) if not isinstance(t, types.NoneType)
            ]
            # ``Unknown | None`` only says whether something was read, so None is the way to test it.
            if any(map(is_unknown, values)) and not all(map(is_unknown, values)):
                yield operand.line, NONE_COMPARISON
    for operand in tested:
        if any(map(is_unknown, list_alternatives(inferred.get(operand)))):
            yield operand.line, TRUTH_TEST


def check_types(arguments: Sequence[str]) -> list[str]:
    """Return mypy's messages, followed by the misuses."""
    sources, options = process_options(list(arguments))
    options.export_types = options.preserve_asts = True
    # mypy infers no types for a cached module. So a cache is only used if this script found no misuse in it.
    cache = Path(options.cache_dir, "check_types")
    options.cache_dir = str(cache)
    stamp, script = cache / "passed", Path(__file__).read_bytes()
    if stamp.exists() and stamp.read_bytes() == script:
        stamp.unlink()
    elif cache.exists():
        shutil.rmtree(cache)
    try:
        result = build.build(sources, options)
    except CompileError as error:
        return error.messages
    misuses = [
        f"{source.path}:{line}: error: {message}"
        for source in sources
        if source.module in result.files
        for line, message in sorted(set(find_misuses(result.files[source.module], result.types)))
    ]
    if not misuses:
        stamp.write_bytes(script)
    return [*result.errors, *misuses]


if __name__ == "__main__":
    messages = check_types(sys.argv[1:])
    print("\n".join(messages) or "No type errors, and no misuse of Unknown.")
    gc.freeze()  # collecting the syntax trees would delay the exit
    sys.exit(bool(messages))
