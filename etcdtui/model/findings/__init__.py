"""The rules that derive findings from a view, with one module per subject."""
