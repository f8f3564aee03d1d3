#!/usr/bin/env bash
# Usage: example.sh DIR. Builds examples/errgroup as DIR/example.
set -euo pipefail
target=$(cd "$1" && pwd)
cd "$(dirname "$0")/../../../examples/errgroup"

go vet .
CGO_ENABLED=0 go build -trimpath -buildvcs=false -o "$target/example" .
