"""``--release``, and its former name ``--era``."""

import pytest

from etcdtui.cli.main import build_parser
from etcdtui.lab.__main__ import build_lab_parser


@pytest.mark.parametrize(
    ("parser", "words"), [(build_parser(), ["demo"]), (build_lab_parser("lab"), ["up", "DIR"])]
)
def test_both_names_choose_the_release_and_help_shows_the_new_one(parser, words, capsys):
    given = ([], ["--release", "4.12"], ["--era", "4.10"])
    assert [parser.parse_args([*words, *more]).era for more in given] == ["4.16", "4.12", "4.10"]
    with pytest.raises(SystemExit):
        parser.parse_args([*words, "--help"])
    shown = capsys.readouterr().out
    assert "--release" in shown and "--era" not in shown
