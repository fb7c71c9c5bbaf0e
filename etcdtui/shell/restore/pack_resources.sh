# shellcheck shell=sh
# Arguments: archive, directory of the static pods' resources, then the manifests that name their revisions.
# Packs what cluster-backup.sh would, but needs no running etcd. Without a manifest, it takes the newest
# revision of that pod. Safe to repeat.

. ./resources_archive.sh
umask 077
pack_resources "$@"
