# shellcheck shell=sh
# Arguments: CODECS COMMAND... Prints a line with the chosen compressor, and then the command's output through it.
# The exit code is the command's, unless the compressor fails.
. ./common.sh

choose_codec "$1"; shift
echo "$codec"
exec 3>&1
code=$({ { "$@" 3>&- 4>&-; echo $? >&4; } | run_codec -1 >&3; } 4>&1) || exit
exit "${code:-1}"
