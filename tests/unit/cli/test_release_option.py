"""``--release``, and its former name ``--era``."""

import pytest

from etcdtui.cli.main import build_parser
from etcdtui.lab.__main__ import build_lab_parser


@pytest.mark.parametrize(
    ("parser", "args"), [(build_parser(), ["demo"]), (build_lab_parser("lab"), ["up", "DIR"])]
)
def test_release_option_and_its_old_name_era_both_work_but_help_shows_only_release(parser, args, capsys):
    variants = ([], ["--release", "4.12"], ["--era", "4.10"])
    assert [parser.parse_args([*args, *more]).era for more in variants] == ["4.16", "4.12", "4.10"]
    with pytest.raises(SystemExit):
        parser.parse_args([*args, "--help"])
    help_text = capsys.readouterr().out
    assert "--release" in help_text and "--era" not in help_text
