# shellcheck shell=sh
# Arguments: DIRECTORY
# Could a job be started there? Writes nothing.
. ./common.sh

d=$1
ours
space "$1"
