# shellcheck shell=sh
# Arguments: SCRIPT DIRECTORY
# Could the script write a backup there? Fails silently if it cannot be run. Writes nothing.
. ../jobs/space.sh

[ -x "$1" ] || exit 1
space "$2" || echo unknown
