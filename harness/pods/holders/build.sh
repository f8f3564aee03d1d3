#!/usr/bin/env bash
# Usage: build.sh DIR. Compiles the Go and Java holders beside the drivers in DIR.
set -euo pipefail
cd "$(dirname "$0")"
CGO_ENABLED=0 go build -trimpath -buildvcs=false -o "$1/go/holder" .
javac -J-XX:TieredStopAtLevel=1 --release 25 -cp "$1/java/lib/leasehold.jar" -d "$1/java/holder" Holder.java
