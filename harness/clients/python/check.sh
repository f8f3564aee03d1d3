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
example=../../examples/fastapi
ruff check --no-cache --config pyproject.toml --config 'lint.isort.known-third-party = ["leasehold"]' "$example"
ruff format --no-cache --config pyproject.toml --check "$example"
mypy --cache-dir "$tools/mypy-cache"
pytest --quiet -p no:cacheprovider "$@"
