# shellcheck shell=sh
# Arguments: maximum bytes of each file, files. Their lines start with "|". Symbolic links are not followed,
# because root reads them in a directory that may belong to another user.

LC_ALL=C; export LC_ALL
most=$1; shift
for file; do
  if [ -f "$file" ] && [ ! -L "$file" ]; then
    printf 'file\n'
    { head -c "$most" "$file"; echo; } | sed 's/^/|/'
  else
    printf 'gone\n'
  fi
done
printf 'end\n'
