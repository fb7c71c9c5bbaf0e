"""The YAML writer, judged by PyYAML. tests/rig/test_objects.py lets kubectl judge it."""

import json
import os
import random
import unicodedata

import pytest
import yaml

from etcdtui.openshift.objects.yaml_writer import dump_yaml
from tests.support.random_json import make_text, make_value
from tests.support.tiers import parametrize_by_tier


@parametrize_by_tier("rounds", [200, 1500], quick=[0])
@pytest.mark.parametrize("loader", ["SafeLoader", "CSafeLoader"])
def test_random_documents_are_loaded_unchanged_and_have_no_hidden_characters(loader, rounds):
    """ETCDTUI_FUZZ sets the number of rounds."""
    rng = random.Random(37)
    for _ in range(int(os.environ.get("ETCDTUI_FUZZ", rounds))):
        bodies = [{make_text(rng): make_value(rng) for _ in range(rng.randrange(4))} for _ in range(2)]
        text = "---\n".join(map(dump_yaml, bodies))
        loaded = list(yaml.load_all(text, getattr(yaml, loader)))
        # As JSON, because Python takes True, 1 and 1.0 for equal.
        assert json.dumps(loaded, sort_keys=True) == json.dumps(bodies, sort_keys=True), text
        categories = {unicodedata.category(character) for character in set(text) - {"\n"}}
        assert categories.isdisjoint({"Cc", "Cf", "Cn", "Co", "Zl", "Zp"}), text


def test_layout_is_that_of_oc():
    body = {"b": [{"d": "1", "c": [[1], {}]}, "x\n y\n"], "a": {"g": None, "e": "", "f": "a: b"}}
    assert dump_yaml(body).splitlines() == [
        "a:", "  e: ''", "  f: 'a: b'", "  g: null",
        "b:", "- c:", "  - - 1", "  - {}", '  d: "1"', "- |", "  x", "   y",
    ]  # fmt: skip


def test_invisible_characters_are_escaped():
    assert dump_yaml({"a\u2066": "x\n\u202e\u3164"}) == '"a\\u2066": "x\\n\\u202E\\u3164"\n'


def test_repeated_value_is_written_out_and_a_long_line_is_not_folded():
    words = ["word " * 100 + "end"]
    assert dump_yaml({"a": words, "b": words}) == f"a:\n- {words[0]}\nb:\n- {words[0]}\n"


@pytest.mark.parametrize("text", ["no", "12:30", "007", "2024-01-01", "~", "<<"])
def test_text_that_yaml_reads_as_another_type_is_quoted(text):
    assert dump_yaml({"a": text}) in (f"a: '{text}'\n", f'a: "{text}"\n')


@pytest.mark.parametrize("text", ["y", "0o17", "1e3", "1_e3", "0_x1", "0b-1", "+_1"])
def test_text_that_only_go_reads_as_another_type_is_quoted(text):
    assert dump_yaml({"a": text}) == f'a: "{text}"\n'
