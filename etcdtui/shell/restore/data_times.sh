# shellcheck shell=sh
# Prints when the member directory $1 was created and when it was last written, in epoch seconds. Not every stat
# knows the time of birth. The oldest snapshot or WAL file then stands in.
times_of() {
  stat -c '%W %Y %F' -- "$1" "$1"/snap/* "$1"/wal/* 2>/dev/null | awk '
    $1 + 0 > 0 && (!first || $1 < first) { first = $1 }
    !first || $2 < first { first = $2 }
    $3 != "directory" && $2 > last { last = $2 }
    END { print first + 0, last + 0 }'
}
