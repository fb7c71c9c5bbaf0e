"""The space tree: its sums, growth, families, sorting, filters and commands."""

import random
import shlex
from collections.abc import Iterator
from dataclasses import replace

import pytest

from etcdtui.model.space import nodes
from etcdtui.model.space.commands import make_inspect_command
from etcdtui.model.space.nodes import NodeType, SortOrder, SpaceNode
from etcdtui.model.space.position import TreePosition
from etcdtui.model.space.tree import Grouping, SpaceTree, build_tree, find_path
from tests.support.sample_inventories import DELETED, Revisions, make_ci_cluster, make_inventory
from tests.support.tiers import parametrize_by_tier

with_seeds = parametrize_by_tier("seed", range(25), quick=range(5))
SUMMED_FIELDS = ("size", "history", "objects", "rewrites", "growth")
PREFIXES = (
    *(f"/kubernetes.io/secrets/{namespace}/" for namespace in ("a", "b")),
    "/registry/secrets/a/",
    "/kubernetes.io/secrets/",
    "/kubernetes.io/minions/",
    "/kubernetes.io/example.com/widgets/a/",
    "/kubernetes.io/a/very/deep/key/indeed/",
    "/kubernetes.io/",
    "/other/",
    "",
)


def make_random_revisions(rng: random.Random) -> Revisions:
    revisions = {}
    for _ in range(rng.randrange(600)):
        name = rng.choice(("web-", "web-api-", "token.", "Job:", "x")) + str(rng.randrange(25))
        sizes = [rng.randrange(1, 5000) for _ in range(rng.choice((1, 1, 1, 4)))]
        revisions[rng.choice(PREFIXES) + name] = [DELETED, *sizes] if rng.random() < 0.1 else sizes
    return revisions


def walk(node: SpaceNode) -> Iterator[SpaceNode]:
    yield node
    for child in node.children.nodes if node.children else ():
        yield from walk(child)


def list_objects(root: SpaceNode) -> list[SpaceNode]:
    return [node for node in walk(root) if node.type is NodeType.OBJECT]


def get_live_size(revisions: Revisions, key: str) -> int:
    return max(0, revisions.get(key, [0])[0])


def open_path(tree: SpaceTree, *names: str) -> TreePosition:
    position = TreePosition.at_root(tree)
    for name in names:
        position = position.open(next(node for node in position.list_rows() if node.name == name))
    return position


@pytest.mark.parametrize("max_keys", [10_000, 40])
@with_seeds
def test_children_add_up_to_their_parent_and_roots_to_the_database(seed, max_keys):
    rng = random.Random(seed)
    revisions, earlier_revisions = make_random_revisions(rng), make_random_revisions(rng)
    inventory, baseline = make_inventory(revisions, max_keys), make_inventory(earlier_revisions, max_keys)
    space = inventory.space
    rewrites = sum(len(sizes) - 1 for sizes in revisions.values())
    totals = [
        space.live + space.history,
        space.history,
        space.keys,
        rewrites,
        space.live - baseline.space.live,
    ]
    for root in build_tree(inventory, baseline).roots.values():
        assert [getattr(root, name) for name in SUMMED_FIELDS] == totals
        for node in walk(root):
            assert min(node.live, node.history, node.objects, node.rewrites) >= 0
            for children in filter(None, (node.children, node.children and node.children.unfolded)):
                for name in SUMMED_FIELDS:
                    assert sum(getattr(child, name) for child in children.nodes) == getattr(node, name)


@pytest.mark.parametrize("max_keys", [10_000, 40])
@with_seeds
def test_each_listed_object_has_its_true_size_and_growth_or_an_unknown_growth(seed, max_keys):
    rng = random.Random(seed)
    revisions, earlier = make_random_revisions(rng), make_random_revisions(rng)
    tree = build_tree(make_inventory(revisions, max_keys), make_inventory(earlier, max_keys))
    for root in tree.roots.values():
        objects = list_objects(root)
        assert len({node.key for node in objects}) == len(objects)
        for node in objects:
            assert node.live == get_live_size(revisions, node.key)
            assert not node.is_growth_known or node.growth == node.live - get_live_size(earlier, node.key)
            assert find_path(root, node)[-1] is node
        if max_keys > 600:
            assert all(node.is_growth_known and node.type is not NodeType.REMAINDER for node in walk(root))
            assert {node.key for node in objects} == {
                *revisions,
                *(k for k in earlier if get_live_size(earlier, k)),
            }


@with_seeds
def test_presorted_rows_equal_those_sorted_on_demand(seed, monkeypatch):
    inventory = make_inventory(make_random_revisions(random.Random(seed)))
    on_demand = TreePosition.at_root(build_tree(inventory)).with_next_grouping().with_next_grouping()
    monkeypatch.setattr(nodes, "MIN_PRESORTED_NODES", 0)
    presorted = on_demand.with_tree(build_tree(inventory))
    assert presorted.grouping is Grouping.NONE and presorted.children.presorted
    for order in SortOrder:
        rows = replace(presorted, order=order).list_rows()
        expected = replace(on_demand, order=order).list_rows()
        assert [node.key for node in rows] == [node.key for node in expected]
        values = [getattr(node, order.value) for node in rows]
        assert values == sorted(values, reverse=order is not SortOrder.NAME)


@with_seeds
def test_filtered_rows_are_the_matching_ones_in_the_same_order_and_can_be_found(seed, monkeypatch):
    monkeypatch.setattr(nodes, "MAX_TOP_ROWS", 10)
    rng = random.Random(seed)
    objects = build_tree(make_inventory(make_random_revisions(rng), 300)).roots[Grouping.NONE].children
    assert objects is not None
    order, is_reversed = rng.choice(list(SortOrder)), rng.random() < 0.5
    all_rows = list(objects.select(order, is_reversed=is_reversed))
    rows = objects.select(order, "E !api", is_reversed=is_reversed)
    assert list(rows) == [node for node in all_rows if "e" in node.key and "api" not in node.key]
    assert [rows[row] for row in range(len(rows))] == list(rows)
    assert rows.size == sum(node.size for node in rows)
    row_numbers = {id(node): number for number, node in enumerate(rows)}
    assert [rows.find_row(node) for node in all_rows] == [row_numbers.get(id(node)) for node in all_rows]


def test_similar_names_are_folded_and_a_filter_finds_their_members():
    position = open_path(build_tree(make_inventory(make_ci_cluster())), "secrets", "ci-builds")
    families = [(node.name, node.objects) for node in position.list_rows() if node.type is NodeType.FAMILY]
    assert families == [("sh.helm.release.v1.app-*", 400), ("builder-token-*", 600)]
    assert len(replace(position, folds_families=False).list_rows()) == 1004
    found = position.with_filter("HELM v39 !app-5 !").list_rows()
    assert {node.name.rpartition(".v")[2] for node in found} == {"39", *map(str, range(391, 400))} - {"397"}


def test_position_moves_up_when_its_node_is_gone_from_a_newer_tree():
    revisions = make_ci_cluster()
    position = open_path(build_tree(make_inventory(revisions)), "secrets", "ci-builds")
    remaining = {key: sizes for key, sizes in revisions.items() if "/ci-builds/" not in key}
    assert position.with_tree(build_tree(make_inventory(revisions))).node.name == "ci-builds"
    assert position.with_tree(build_tree(make_inventory(remaining))).node.name == "secrets"


@parametrize_by_tier(
    ("path", "command"),
    [
        (["secrets"], "oc get secrets -A"),
        (["secrets", "shop"], "oc get secrets -n shop"),
        (["secrets", "shop", "tls"], "oc get secrets -n shop tls"),
        (["nodes"], "oc get nodes"),
        (["nodes", "masternode1"], "oc get nodes masternode1"),
        (
            ["secrets", "ci-builds", "builder-token-*"],
            "oc get secrets -n ci-builds -o name | grep -F /builder-token-",
        ),
    ],
    quick=[0, 1],
)
def test_command_lists_the_objects_of_a_row(path, command):
    assert (
        make_inspect_command(open_path(build_tree(make_inventory(make_ci_cluster())), *path).node) == command
    )


@pytest.mark.parametrize(
    ("key", "words"),
    [
        ("/registry/roles/a/it's $(id); x", ["oc", "get", "roles", "-n", "a", "it's $(id); x"]),
        ("/registry/roles/a/--all", ["oc", "get", "roles", "-n", "a", "--", "--all"]),
        ("/registry/--raw=x/a/b", ["etcdctl", "get", "--keys-only", "--", "/registry/--raw=x/a/b"]),
        ("/registry/masterleases/a", ["etcdctl", "get", "--keys-only", "--", "/registry/masterleases/a"]),
        ("-plain `key`", ["etcdctl", "get", "--keys-only", "--", "-plain `key`"]),
        ("/registry/roles/a/two\nlines", []),
        ("/registry/roles/a/\x1b[2J", []),
    ],
)
def test_command_for_an_unusual_key_is_quoted_or_not_offered(key, words):
    (node,) = list_objects(build_tree(make_inventory({key: [10]})).roots[Grouping.KIND])
    assert shlex.split(make_inspect_command(node)) == words
