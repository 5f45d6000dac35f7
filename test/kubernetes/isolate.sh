#!/usr/bin/env bash
# Runs a command beside a one-node Kubernetes cluster: `isolate.sh COMMAND...`. Both get namespaces
# of their own, a network with no way out, and cgroups below the caller's. Nothing outlives them.
set -euo pipefail
if [ "$(stat -fc %T /sys/fs/cgroup)" != tmpfs ]; then
  echo 'This check needs cgroup v1. Boot with systemd.unified_cgroup_hierarchy=0.' >&2
  exit 1
fi
NODE_DIR=$(mktemp -d /tmp/lockstep-node.XXXXXX)
export NODE_DIR
groups=()
cleanup() {
  find "${groups[@]}" -depth -type d -delete
  rm -rf --one-file-system "$NODE_DIR"
}
while IFS=: read -r _ controllers path; do
  name=${controllers#name=}
  parent=/sys/fs/cgroup/${name:-unified}$path
  group=$parent/${NODE_DIR##*/}
  mkdir "$group"
  groups+=("$group")
  trap cleanup EXIT
  case $name in
    cpuset) for file in cpuset.cpus cpuset.mems; do cat "$parent/$file" >"$group/$file"; done ;;
    # By default, the whole node would get the share of a single process.
    cpu | cpu,*) echo 10240 >"$group/cpu.shares" ;;
  esac
done </proc/self/cgroup

(
  for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
  exec unshare --net --mount --pid --uts --ipc --cgroup --kill-child --mount-proc \
    bash "$(dirname "$0")/node.sh" "$@"
)
