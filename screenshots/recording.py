"""Joins screenshots into one SVG that plays them in a loop."""

from collections.abc import Sequence

from screenshots.svg_export import Screenshot, render_svg

FRAME_SECONDS = 4


def render_recording(frames: Sequence[Screenshot]) -> str:
    """The frames lie side by side and slide past in steps, so a viewer without animation shows the first."""
    (width, height), count = frames[0].size, len(frames)
    style = (
        f"@keyframes play{{to{{transform:translateX(-{count * width}px)}}}}"
        f"#frames{{animation:play {count * FRAME_SECONDS}s steps({count}) infinite}}"
        "@media(prefers-reduced-motion){#frames{animation:none}}"
    )
    pictures = "".join(
        f'<g transform="translate({index * width})">{render_svg(frame, id_prefix=f"f{index}u")}</g>'
        for index, frame in enumerate(frames)
    )
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}"><style>{style}</style><g id="frames">{pictures}</g></svg>\n'
    )
