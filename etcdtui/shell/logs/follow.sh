# shellcheck shell=sh
# Arguments: the command that follows a log. crictl passes on the container's standard error as its own.

"$@" 2>&1
printf '\netcdtui-exit %s\n' $?
