"""The command palette, opened by Ctrl+P."""

from textual.command import CommandPalette, SearchIcon


class CompactPalette(CommandPalette):
    """Textual's palette in the style of the dialogs, with one line for each command."""

    CSS_PATH = "../styles/palette.tcss"

    def __init__(self) -> None:
        super().__init__(placeholder="Search the commands", id="--command-palette")

    def on_mount(self) -> None:
        self.query_one(SearchIcon).icon = ":"  # few monospace fonts have the magnifying glass
