# shellcheck shell=sh
# Arguments: the API server's audit log, bytes of its end. Only what is needed leaves the host: an event may
# hold the body of its request. Of each name the first occurrence counts, as bodies come after the metadata.

LC_ALL=C; export LC_ALL
[ -r "$1" ] || exit 3
tail -c "$2" "$1" | awk '
  function find(text, name) {
    if (!match(text, "\"" name "\":\"[^\"]*\"")) return "-"
    return substr(text, RSTART + length(name) + 4, RLENGTH - length(name) - 5)
  }
  /^[{]/ && /"stage":"ResponseComplete"/ && match($0, /"objectRef":[{][^}]*[}]/) {
    object = substr($0, RSTART, RLENGTH)
    verb = find($0, "verb")
    if (verb == "get" || verb == "watch") next
    match($0, /"requestReceivedTimestamp":"[^"]*","stageTimestamp":"[^"]*"/)
    times = substr($0, RSTART, RLENGTH)
    print find(times, "requestReceivedTimestamp"), find(times, "stageTimestamp"), verb, find(object, "resource"),
      find(object, "namespace"), substr(find($0, "username"), 1, 200)
  }'
