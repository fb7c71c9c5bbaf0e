"""The explorer that shows what fills the database of the running cluster or of a backup."""

from etcdtui.ui.space.screen import SpaceScreen

__all__ = ["SpaceScreen"]
