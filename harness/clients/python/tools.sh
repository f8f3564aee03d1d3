# Sets `tools` to a cached virtual environment with the packages of requirements.txt.
# The caller sets `here` to this directory.
key=$({ python3 --version && cat "$here/requirements.txt"; } | cksum | cut -d ' ' -f 1)
tools=${XDG_CACHE_HOME:-$HOME/.cache}/leasehold/clients/python/$key
mkdir -p "$(dirname "$tools")"
(
  # The checks and the build may run at the same time. macOS has no flock.
  if command -v flock >/dev/null; then flock 9; fi
  if [ ! -e "$tools/installed" ]; then
    python3 -m venv --clear "$tools"
    "$tools/bin/pip" install --quiet --disable-pip-version-check -r "$here/requirements.txt"
    touch "$tools/installed"
  fi
) 9>"$tools.lock"
