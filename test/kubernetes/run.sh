#!/usr/bin/env bash
# Runs each scenario on a node of its own, one per two cores: `run.sh [SCENARIO [VITEST FLAG...]]`.
set -euo pipefail
scenarios=(upgrades operations recovery platforms)
if [[ $# != 0 && " ${scenarios[*]} " != *" $1 "* ]]; then
  echo "The scenarios are: ${scenarios[*]}" >&2
  exit 2
fi
if [ -z "${LOCKSTEP_IMAGES:-}" ]; then
  LOCKSTEP_IMAGES=$(mktemp -d) && export LOCKSTEP_IMAGES
  trap 'rm -rf "$LOCKSTEP_IMAGES"' EXIT
  node test/kubernetes/images.ts "$LOCKSTEP_IMAGES" "${@:1:1}"
fi
printf '%s\n' "${1:-${scenarios[@]}}" |
  xargs -P $((($(nproc) + 1) / 2)) -I {} env SCENARIO={} bash test/kubernetes/isolate.sh \
    node_modules/.bin/vitest run --config test/kubernetes/vitest.config.ts "${@:2}"
