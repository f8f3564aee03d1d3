#!/usr/bin/env bash
# Usage: build.sh DIR. Builds DIR/driver in a module outside of the checkout, as the README tells users.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
target=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp -R "$here/../../../clients/go" "$work/leasehold"
mkdir "$work/driver"
cp "$here"/*.go "$work/driver"
cd "$work/driver"
go mod init example.com/driver
go mod edit -replace leasehold.dev/leasehold=../leasehold
go mod edit -require leasehold.dev/leasehold@v0.0.0
go vet .
# The binary is static, so that it also runs in the Pods of the e2e test.
CGO_ENABLED=0 go build -trimpath -o "$target/driver" .
