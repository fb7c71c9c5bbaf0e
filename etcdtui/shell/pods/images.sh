# shellcheck shell=sh
# Arguments: the directory of CRI-O's settings, then manifests in YAML or JSON. Prints whether the runtime has
# each of their images, and the one that every pod needs for its sandbox.
. ../common/begin.sh
. ../common/crictl.sh

settings=$1; shift
images=
for manifest; do
  named=$(tr '{,' '[\n*]' 2>/dev/null <"$manifest" | tr -d "\"'" |
    sed -n 's|^[ -]*image: *\([A-Za-z0-9][][A-Za-z0-9._:/@-]*\)[]} [:space:]]*$|\1|p')
  [ -n "$named" ] || printf 'unknown %s\n' "$manifest"
  images=$(printf '%s\n' "$images" "$named")
done
pause=$(cat "$settings/crio.conf" "$settings"/crio.conf.d/* 2>/dev/null |
  sed -n 's/^[[:space:]]*pause_image *= *"\([A-Za-z0-9][^" ]*\)".*/\1/p' | tail -n 1)
printf '%s\n' "$images" "$pause" | grep . | sort -u | while read -r image; do
  if error=$(run_crictl 10 inspecti "$image" 2>&1 >/dev/null </dev/null); then
    printf 'present %s\n' "$image"
  else
    case $error in
      *'no such image'*) printf 'missing %s\n' "$image";;
      *) printf 'unknown %s\n' "$image"; break;;
    esac
  fi
done
. ../common/end.sh
