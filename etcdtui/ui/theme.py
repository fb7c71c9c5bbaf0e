"""The dark and the light theme. Both are calm, and use colours only where they carry meaning."""

from textual.theme import Theme


def _make_variables(*, text: str, muted: str, key: str, bar: str, border: str, cursor: str) -> dict[str, str]:
    """Return the variables that Textual would otherwise derive, with too little or too much contrast."""
    return {
        "text": text,
        "text-muted": muted,
        "text-accent": key,
        "border": border,
        "border-blurred": border,
        "row-cursor": cursor,
        "block-cursor-background": cursor,
        "block-cursor-foreground": text,
        "block-cursor-blurred-background": cursor,
        "input-selection-background": cursor,
        "footer-background": bar,
        "footer-key-foreground": key,
        "footer-description-foreground": muted,
        "scrollbar": border,
        "scrollbar-hover": muted,
        "scrollbar-background": bar,
    }


DARK_THEME = Theme(
    name="etcdtui",
    primary="#5fa8ee",
    secondary="#7f8fa6",
    accent="#e0c285",
    foreground="#d8dde4",
    background="#12151a",
    surface="#1b2028",
    panel="#242b35",
    success="#6fbf73",
    warning="#e5a33d",
    error="#e8646e",
    dark=True,
    variables={
        **_make_variables(
            text="#d8dde4", muted="#939dab", key="#e0c285", bar="#1b2028", border="#3a4452", cursor="#1e3550"
        ),
        "text-primary": "#82bcf5",
        "text-success": "#7fd18a",
        "text-warning": "#f2b350",
        "text-error": "#ff8088",
        "graph-limit": "#b08d52",
    },
)

LIGHT_THEME = Theme(
    name="etcdtui-light",
    primary="#1560bd",
    secondary="#5a6675",
    accent="#6b4a9e",
    foreground="#1f252d",
    background="#fbfbf9",
    surface="#eef0f2",
    panel="#e3e7ec",
    success="#2a9140",
    warning="#d98a0b",
    error="#c8283a",
    dark=False,
    variables={
        **_make_variables(
            text="#1f252d", muted="#5a6472", key="#5d3fa0", bar="#eef0f2", border="#c0c7d0", cursor="#d5e6fa"
        ),
        "text-primary": "#1259b0",
        "text-success": "#176d2c",
        "text-warning": "#8f5000",
        "text-error": "#b81c2e",
        "graph-limit": "#916b2c",
    },
)

THEMES = {"dark": DARK_THEME, "light": LIGHT_THEME}
"""The themes by the word that ``:theme`` takes."""
