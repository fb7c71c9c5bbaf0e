"""The seconds for which commands wait for the sources of a cluster."""

SOURCES_TIMEOUT = 10.0  # for all sources to respond
ETCD_CONNECT_TIMEOUT = 30.0  # for etcd to respond while a transport is still being tried
LATE_API_TIMEOUT = 20.0  # extra wait before a plan, which would be refused while the API is late
SSH_GRACE_SECONDS = 3.0  # extra wait for SSH if the API was faster, as behind a jump host
STORES_GRACE_SECONDS = 1.0  # extra wait for stores if the result does not depend on them
DIAGNOSIS_TIMEOUT = 10.0  # to diagnose members if the result does not depend on it
MANIFESTS_TIMEOUT = 3.0  # for the manifests of the backups on the hosts, which are looked for every 2 s
