#!/usr/bin/env bash
# Lints, type-checks and tests the Python package. Some tests need a sidecar at LEASEHOLD_URL.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tools.sh
source "$here/tools.sh"
export PATH=$tools/bin:$PATH PYTHONDONTWRITEBYTECODE=1

cd "$here/../../../clients/python"
ruff check --no-cache --config pyproject.toml . "$here"
ruff format --no-cache --config pyproject.toml --check . "$here"
mypy --cache-dir "$tools/mypy-cache"
pytest --quiet -p no:cacheprovider "$@"
