"""Random JSON values, made of the text that YAML parsers are most likely to misread."""

_SYNTAX = (
    *" \n\n\t\r:#-?,[]{}&*!|>'\"%@`\\~=",
    ": ",
    " #",
    "- ",
    "---",
    "...",
    "<<",
    "\n ",
    "\n\n",
    "\n---\n",
)
_NUMBER_PARTS = (
    *"0179_.+-eE:",
    "0x",
    "0o",
    "0b",
    "0X",
    "1F",
    ".inf",
    ".NaN",
    "2026-01-02",
    "2026-1-2",
    "T03:04:05Z",
)
_WORDS = ("y", "N", "yes", "No", "on", "OFF", "true", "null", "Null", "web", "a b", "x" * 120, "ü" * 600)
_UNICODE = tuple(
    "\0\x1b\x7f\x85\x9b\xa0\xadü✓א\u061c\u200b\u200f\u2028\u2029\u202e\u2066\u3000\ufeff\uffff😀\U000e0041"
)
_OTHER_SCALARS = (None, True, False, 0, -1, 2**53 + 1, 1.5, -1e-7, 1e300, 2.0)


def make_text(rng):
    parts = rng.choice((_NUMBER_PARTS, _SYNTAX + _WORDS, ("\n", " ", "a", "#"), _SYNTAX + _WORDS + _UNICODE))
    return "".join(rng.choices(parts, k=rng.choice((0, 1, 1, 2, 2, 3, 4, 8))))


def make_value(rng, depth=4):
    shape = rng.randrange(6 if depth else 4)
    if shape == 5:
        return {make_text(rng): make_value(rng, depth - 1) for _ in range(rng.randrange(4))}
    if shape == 4:
        return [make_value(rng, depth - 1) for _ in range(rng.randrange(4))]
    return make_text(rng) if shape else rng.choice(_OTHER_SCALARS)
