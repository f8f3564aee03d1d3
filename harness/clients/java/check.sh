#!/usr/bin/env bash
# Compiles the Java client with all warnings as errors, and runs its JUnit tests.
set -euo pipefail
source "$(dirname "$0")/maven.sh"

# The test of virtual threads needs a JVM 21 or later, and is skipped without one.
if [ -z "${JAVA_21_HOME:-}" ]; then
  for release in /usr/lib/jvm/*/release; do
    if grep -qsE '^JAVA_VERSION="(2[1-9]|[3-9][0-9])' "$release"; then export JAVA_21_HOME=${release%/release}; fi
  done
fi

maven test
