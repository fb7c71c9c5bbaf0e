# shellcheck shell=sh
# choose_codec NAMES sets $codec to the first of these compressors that the host has, or else to "cat".
# run_codec OPTION filters through it, at the lowest priority.

choose_codec() {
  for codec in $1 cat; do command -v "$codec" >/dev/null 2>&1 && break; done
}
run_codec() {
  if [ "$codec" = cat ]; then cat
  elif command -v nice >/dev/null 2>&1; then nice -n 19 "$codec" -q -c "$1"
  else "$codec" -q -c "$1"
  fi
}
