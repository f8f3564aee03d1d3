#!/usr/bin/env bash
# Installs the package from a copy outside the checkout, and leaves the executable DIR/driver.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
target=$1
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT

# shellcheck source=tools.sh
source "$here/tools.sh"
cp -R "$here/../../../clients/python" "$copy/python"
"$tools/bin/python" -m pip install --quiet --disable-pip-version-check --no-build-isolation \
  --no-index --target "$target/site" "$copy/python"
cp "$here"/*.py "$target"
cat >"$target/driver" <<'SCRIPT'
#!/bin/sh
here=$(dirname "$0")
PYTHONPATH=$here/site exec python3 -B "$here/driver.py" "$@"
SCRIPT
chmod +x "$target/driver"
