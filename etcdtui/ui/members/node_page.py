"""The page about a control plane node that has no member."""

from collections.abc import Callable
from typing import ClassVar

from textual.binding import Binding, BindingType

from etcdtui.ui import keys
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.members.node_ref import format_node_label
from etcdtui.ui.members.summary import render_node_parts, render_node_verdict
from etcdtui.ui.messages import ReplaceRequested
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.screen_state import ScreenState


class NodeScreen(DocumentScreen):
    """Shows the node's diagnosis, or another document about it, and offers its replacement."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.REPLACE]

    def __init__(
        self, node_name: str, build_document: Callable[[ScreenState], Document | None] | None = None
    ) -> None:
        super().__init__(build_document or self._make_document)
        self.target = node_name

    def on_screen_resume(self) -> None:
        """Close the page on return from a replacement that gave the node a member."""
        if self.is_active and self.app.state and self.app.state.find_node(self.target) is None:
            self.app.pop_screen()

    def action_replace(self) -> None:
        self.app.post_message(ReplaceRequested(self.target))

    def list_explained_bindings(self) -> list[Binding]:
        return [*super().list_explained_bindings(), keys.REPLACE]

    def _make_document(self, state: ScreenState) -> Document | None:
        node = state.find_node(self.target)
        if node is None:
            return None
        paragraphs = (*render_node_verdict(state, node), Paragraph(()), *render_node_parts(state, node))
        name = format_node_label(node)
        return Document(((state.short_names.get(name, name), Role.STRONG),), paragraphs, shows_members=True)
