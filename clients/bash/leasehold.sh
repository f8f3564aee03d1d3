# shellcheck shell=bash
# Locks, held by `leasehold sidecar`. Copy this file. Needs bash 4.3 or later, and curl.
#   source leasehold.sh
#   leasehold_run --wait 30s invoices ./send-invoices.sh

# leasehold_run [--PARAMETER VALUE]... LOCK COMMAND [ARGUMENT]...
#
# Runs a command while it holds the lock. The parameters are those of the sidecar, such as --wait 0s
# or --mode read. The command finds LEASEHOLD_FENCE in its environment. It cannot read from a terminal.
#
# If the lock is lost, the command and its children get SIGTERM, and SIGKILL before others can get the
# lock. The exit code is that of the command, or as with `leasehold exec`: 64 wrong usage, 69 no sidecar,
# 70 it refuses, 76 others held the lock during the whole wait, 79 the lock was lost.
leasehold_run() (
  # The command gets the environment, so these variables have names of their own.
  lh_wait=30s lh_query='' lh_fence=0 lh_runs=0
  while [[ $# -gt 1 && $1 == --?* ]]; do
    if [[ $1 == --wait ]]; then lh_wait=$2; fi
    lh_query+="&${1#--}=$(_leasehold_encode "$2")"
    shift 2
  done
  if [[ ${2-} == -- ]]; then set -- "$1" "${@:3}"; fi
  if [[ $# -lt 2 || ! $lh_wait =~ ^(0|([0-9]+)(ms|s|m|h))$ ]]; then
    echo 'usage: leasehold_run [--wait 30s] [--PARAMETER VALUE]... LOCK COMMAND [ARGUMENT]...' >&2
    exit 64
  fi
  declare -A lh_milliseconds=([ms]=1 [s]=1000 [m]=60000 [h]=3600000)
  lh_wait=$((10#0${BASH_REMATCH[2]} * lh_milliseconds[${BASH_REMATCH[3]:-s}] / 10))
  lh_lock=${LEASEHOLD_URL:-http://127.0.0.1:7117}
  lh_lock=${lh_lock%/}/locks/$(_leasehold_encode "$1")
  lh_id=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
  shift

  # This may fail: a lock that nobody renews expires. A command that outlives this shell keeps the lock.
  trap '((lh_runs)) || _leasehold_insist DELETE "$lh_lock/$lh_id" "$((lh_fence ? 300 : 0))"' EXIT
  _leasehold_insist POST "$lh_lock?id=$lh_id$lh_query" "$lh_wait"
  if [[ $lh_status != 200 ]]; then
    echo "leasehold_run: $lh_message" >&2
    case $lh_status in 423) exit 76 ;; 503) exit 69 ;; *) exit 70 ;; esac
  fi

  # In the background, a command that reads from the terminal would be stopped.
  if [[ -t 0 ]]; then exec </dev/null; fi
  lh_runs=1
  set -m # Each gets a process group of its own, to end it with its children.
  LEASEHOLD_FENCE=$lh_fence "$@" <&0 &
  command=$!
  _leasehold_renew "$command" "$lh_lock/$lh_id" </dev/null >/dev/null 2>&1 &
  renewal=$!
  set +m
  trap 'kill -HUP -- "-$command"' HUP
  trap 'kill -INT -- "-$command"' INT
  trap 'kill -TERM -- "-$command"' TERM
  while kill -0 "$command" 2>/dev/null; do
    wait -n || true # until one of them ends, or a signal comes
    kill -0 "$renewal" 2>/dev/null || kill -KILL -- "-$command" 2>/dev/null || true
  done
  code=0 outcome=0 lh_runs=0
  wait "$command" || code=$?
  kill -- "-$renewal" 2>/dev/null || true
  wait "$renewal" || outcome=$?
  if [[ $outcome == 79 ]]; then
    kill -KILL -- "-$command" 2>/dev/null || true # its children
    echo 'leasehold_run: the lock was lost, so the command was ended' >&2
    exit 79
  fi
  exit "$code"
)

# Renews until the command ends. Without a renewal, it ends the command in the last fifth of the time.
_leasehold_renew() {
  local third left
  while kill -0 -- "-$1"; do
    _leasehold_now
    left=$((lh_until - lh_now)) third=$(((lh_until - lh_margin - lh_now) / 3))
    if [[ $lh_status == 410 || $third -le 0 ]]; then
      trap 'exit 79' TERM # The command may end before the rest of this.
      kill -TERM -- "-$1"
      sleep "$(_leasehold_seconds "$((left < lh_margin ? left : lh_margin))")"
      kill -KILL -- "-$1"
      exit 79
    fi
    sleep "$(_leasehold_seconds "$third")"
    _leasehold_ask PUT "$2" "$third"
  done
}

# Repeats a request for some time if the sidecar does not answer, or is not ready.
_leasehold_insist() {
  _leasehold_now
  local deadline=$((lh_now + $3))
  while true; do
    # After a lost answer, the same id returns the same hold, or keeps its place.
    _leasehold_ask "$1" "$2" "$((lh_now < deadline ? deadline - lh_now + 500 : 500))"
    _leasehold_now
    if [[ $lh_status != 503 || $lh_now -ge $deadline ]]; then return; fi
    sleep 0.2
  done
}

# Sets lh_status and lh_message, and until when the lock is held, which counts from before the request.
_leasehold_ask() {
  local answer key value sent held_for=0
  _leasehold_now
  sent=$lh_now lh_status=503
  answer=$(curl -q --silent --show-error --include --noproxy '*' --max-time "$(_leasehold_seconds "$3")" \
    --request "$1" --header 'Accept: text/plain' "$2" 2>&1) || answer+=' (is the sidecar running?)'
  while IFS=' ' read -r key value; do
    value=${value%$'\r'}
    case ${key,,} in
      http/*) lh_status=${value%% *} ;;
      leasehold-fence:) lh_fence=$value ;;
      leasehold-waited: | leasehold-held-for:)
        [[ $value =~ ^([0-9]+)\.?([0-9]*)$ ]]
        value=${BASH_REMATCH[2]}00
        held_for=$((held_for + 10#${BASH_REMATCH[1]}${value:0:2}))
        ;;
      *) lh_message="$key $value" ;;
    esac
  done <<<"$answer"
  if [[ $lh_status == 200 ]]; then
    _leasehold_now
    lh_until=$((sent + held_for)) lh_margin=$(((sent + held_for - lh_now) / 5))
  fi
}

# Hundredths of a second, by a clock that nobody sets. Without Linux, by one that can be set.
_leasehold_now() {
  if IFS=' ' read -r lh_now _ 2>/dev/null </proc/uptime; then
    lh_now=$((10#${lh_now/./}))
  else
    lh_now=$((SECONDS * 100))
  fi
}

_leasehold_seconds() {
  printf '%d.%02d' "$(($1 > 0 ? $1 / 100 : 0))" "$(($1 > 0 ? $1 % 100 : 0))"
}

_leasehold_encode() {
  local LC_ALL=C index character code
  for ((index = 0; index < ${#1}; index++)); do
    character=${1:index:1}
    printf -v code %d "'$character"
    case $character in
      [A-Za-z0-9_.-]) printf %s "$character" ;;
      *) printf '%%%02X' "$((code & 255))" ;;
    esac
  done
}
