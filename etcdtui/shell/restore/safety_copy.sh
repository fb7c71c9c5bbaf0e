# shellcheck shell=sh
# Arguments: data directory, safety copy, directory of the script's own single copy, file that stays. Safe to
# repeat: only complete copies get their final name. Files that are not the member's (archives) are moved
# away, because the restore pod requires an empty directory. The copy of an earlier restore is moved away,
# because the script would delete it. Data that cannot be read is renamed to the fifth argument, if given.

set -eu
umask 077
data=$1 safe=$2 kept=$3 stays=$4
mkdir -p -- "$safe"
if [ -e "$data/member" ] && [ ! -e "$safe/member" ]; then
  rm -rf -- "$safe/member.part"
  echo "copying $data/member to $safe"
  if cp -a --reflink=auto -- "$data/member" "$safe/member.part"; then
    sync
    mv -- "$safe/member.part" "$safe/member"
  else
    [ -n "${5-}" ] || exit 1
    rm -rf -- "$safe/member.part"
    # If the data can be read, the fault is elsewhere. On a full disk, the restore would fail too.
    if find "$data/member" -type f -exec cat {} + >/dev/null; then exit 1; fi
    echo "moving $data/member to $5"
    mv -n -T -- "$data/member" "$5"
    [ ! -e "$data/member" ] || { echo "$data/member was not moved: $5 already exists" >&2; exit 1; }
  fi
fi
for one in "$data"/* "$data"/.[!.]*; do
  [ -e "$one" ] || continue
  case ${one##*/} in
    member) ;;
    "$stays") [ -e "$safe/$stays" ] || cp -p -- "$one" "$safe/";;
    *) echo "moving $one to $safe"; mv -n -- "$one" "$safe/";;
  esac
done
if [ -e "$kept/member" ]; then
  echo "moving $kept/member to $safe/member-of-an-earlier-restore"
  mv -n -T -- "$kept/member" "$safe/member-of-an-earlier-restore"
fi
du -sk -- "$safe"
