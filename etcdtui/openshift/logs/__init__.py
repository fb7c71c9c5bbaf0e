"""Where OpenShift keeps its logs: on hosts, behind the API, and in a must-gather."""
