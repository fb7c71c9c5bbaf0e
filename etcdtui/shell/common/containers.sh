# shellcheck shell=sh
# Prints "container NAME NAMESPACE POD" for every running container. The table of an older crictl has neither
# pod nor namespace, so they are taken from the labels.

. ./crictl.sh
list_containers 5 --state Running -o json 2>/dev/null | awk -F '"' '
  $2 == "labels" { name = space = pod = "" }
  $2 == "io.kubernetes.container.name" { name = $4 }
  $2 == "io.kubernetes.pod.namespace" { space = $4 }
  $2 == "io.kubernetes.pod.name" { pod = $4 }
  name != "" && space != "" && pod != "" { print "container", name, space, pod; name = "" }'
