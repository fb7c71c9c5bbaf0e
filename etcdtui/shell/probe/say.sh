# shellcheck shell=sh

# say KEYWORD: writes each line separately, so that queries that run side by side do not mix theirs.
say() { cut -c 1-600 | while IFS= read -r line; do printf '%s %s\n' "$1" "$line"; done; }
