"""The table of members below a short text, on a screen that would otherwise be mostly empty."""

from etcdtui.ui.page import BOTTOM_ROWS, TextPage
from etcdtui.ui.widgets.member_status import TABLE_FRAME_ROWS, MemberStatusBar

MIN_SCREEN_ROWS = 30
PAGE_FRAME_ROWS = 3 + BOTTOM_ROWS  # the title, the padding and a blank line


def show_members_in_spare_rows(page: TextPage) -> None:
    """Show the members' live state if the whole text stays visible."""
    state, size = page.app.state, page.app.size
    table = next((child for child in page.children if isinstance(child, MemberStatusBar)), None)
    if table is None:
        table = MemberStatusBar()
        page.mount(table, after=page.body)
    text_rows = page.body.measure_height(max(1, size.width - page.body.gutter.width))
    spare_rows = size.height - PAGE_FRAME_ROWS - text_rows
    table_rows = len(state.health.members) + TABLE_FRAME_ROWS if state is not None else 0
    has_room = size.height >= MIN_SCREEN_ROWS and table_rows <= spare_rows
    table.show_members(state, table_rows if has_room else 0)
