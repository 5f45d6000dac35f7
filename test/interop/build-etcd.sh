#!/usr/bin/env bash
# Builds the current etcd, etcdctl and etcdutl from the Go module proxy and prints where they are.
#
#   test/interop/build-etcd.sh [VERSION]        default v3.7.4
#
# `go install …@version` is refused because those modules' go.mod have replace directives, so the
# programs are built from a throw-away module that only requires them. The result is kept under
# ~/.cache/lockstep-tools and reused. With ETCD_UNOPTIMIZED=1 the caller's GOFLAGS apply; a later
# call without it builds the programs again, so that no benchmark measures a slowed etcd.
set -euo pipefail

version="${1:-${ETCD_VERSION:-v3.7.4}}"
tools="${LOCKSTEP_TOOLS:-$HOME/.cache/lockstep-tools}"
declare -A modules=(
  [etcd]="go.etcd.io/etcd/server/v3@$version"
  [etcdctl]="go.etcd.io/etcd/etcdctl/v3@$version"
  [etcdutl]="go.etcd.io/etcd/etcdutl/v3@$version"
)

unoptimized=$tools/unoptimized-etcd-$version
if [ -z "${ETCD_UNOPTIMIZED:-}" ]; then
  GOFLAGS=
  [ ! -e "$unoptimized" ] || rm -f "$tools/"{etcd,etcdctl,etcdutl}"-$version" "$unoptimized"
fi

missing=()
for program in "${!modules[@]}"; do
  [ -x "$tools/$program-$version" ] || missing+=("$program")
done

if [ "${#missing[@]}" -gt 0 ]; then
  work="$(mktemp -d)"
  trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
  mkdir -p "$tools"
  cd "$work"
  [ -z "${ETCD_UNOPTIMIZED:-}" ] || touch "$unoptimized"
  export GOFLAGS="-mod=mod ${GOFLAGS:-}" CGO_ENABLED=0
  {
    go mod init lockstep.invalid/etcd
    go get "${modules[@]}"
    for program in "${missing[@]}"; do
      go build -p 1 -trimpath -ldflags='-s -w' -o "$program" "${modules[$program]%@*}"
      mv "$program" "$tools/$program-$version"
    done
  } >&2
fi
printf '%s\n' "$tools/"{etcd,etcdctl,etcdutl}"-$version"
