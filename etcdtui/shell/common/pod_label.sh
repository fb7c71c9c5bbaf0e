# shellcheck shell=sh
# The label "revision" of a static pod. The installer writes restore pods as YAML, and other pods as JSON.

# Argument: a manifest. Prints nothing if it has no such label.
print_label() {
  sed -nE -e 's/^ +revision: *["'"'"']?([0-9]+)["'"'"']? *$/\1/p' \
    -e 's/.*"revision": *"([0-9]+)".*/\1/p' -- "$1" | head -n 1
}
# Arguments: a manifest and a label. Prints the manifest with that label.
print_with_label() {
  sed -E -e 's/^( +revision: *["'"'"']?)[0-9]+(["'"'"']? *)$/\1'"$2"'\2/' \
    -e 's/("revision": *")[0-9]+"/\1'"$2"'"/' -- "$1"
}
