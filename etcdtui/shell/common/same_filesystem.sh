# shellcheck shell=sh
# Variables: the directory $data, and $aside, the target for its member. Prints "apart" if a rename would copy
# the data.

[ ! -d "$data" ] || [ "$(mount_of "$data")" = "$(mount_of "${aside%/*}")" ] || echo apart
