#!/usr/bin/env bash
# Checks the format of the Go module, its driver and its example, and vets and tests the module.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../../clients/go"

unformatted=$(gofmt -l . "$here" ../../examples/errgroup)
if [[ -n $unformatted ]]; then
  printf 'Run gofmt -w on these files:\n%s\n' "$unformatted" >&2
  exit 1
fi
go vet ./...
go test -race ./...
