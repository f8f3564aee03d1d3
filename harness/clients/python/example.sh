#!/usr/bin/env bash
# Installs the package and the FastAPI example outside the checkout, and leaves the executable DIR/example.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
target=$1

# shellcheck source=tools.sh
source "$here/tools.sh"
bash "$here/build.sh" "$target"
cp "$here/../../../examples/fastapi/main.py" "$target"
cat >"$target/example" <<SCRIPT
#!/bin/sh
here=\$(dirname "\$0")
PYTHONPATH=\$here/site exec "$tools/bin/python" -B -m uvicorn --app-dir "\$here" --port "\$PORT" main:app
SCRIPT
chmod +x "$target/example"
