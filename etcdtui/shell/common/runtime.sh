# shellcheck shell=sh
# The rest of the script needs crictl: without it the output ends here.

. ./crictl.sh
command -v crictl >/dev/null 2>&1 || { echo no-runtime; echo end; exit 0; }
