# shellcheck shell=bash
# Locks, held by `leasehold sidecar`. Copy this file. Needs bash 4.3 or later, and curl.
# The sidecar must be of version 0.13.0 or later.
#   source leasehold.sh
#   leasehold_run --wait 30s invoices ./send-invoices.sh

# leasehold_run [--PARAMETER VALUE]... LOCK COMMAND [ARGUMENT]...
#
# Runs a command while it holds the lock. The parameters are those of the sidecar, such as --wait 0s
# or --mode read. The command finds LEASEHOLD_FENCE in its environment. It cannot read from a terminal.
# A function runs with your shell options and inherited traps, which do not affect the renewal.
#
# If the lock is lost, the command and its children get SIGTERM, and SIGKILL before others can get the
# lock. The exit code is that of the command, or as with `leasehold exec`: 64 wrong usage, 69 no sidecar,
# 70 it refuses, 76 others held the lock during the whole wait, 79 the lock was lost.
# If the process that renews the lock dies, the command and its children get SIGKILL at once.
#
# The lock is released only when no child of the command runs any more. Children that outlive the
# command get SIGTERM after one second, and SIGKILL after two. A child escapes if it calls setsid, or
# if it both leaves the process group and clears its environment.
#
# If the command dies of SIGTERM, SIGKILL, SIGSEGV or the like, gets a signal through the script, or
# has a child that needs SIGKILL, the sidecar keeps the lock for its crash delay.
#
# SIGHUP, SIGINT and SIGTERM to the calling script go to the command. After the release, the script
# receives the signal too: its own trap runs, or it ends.
leasehold_run() {
  if [[ $- == *i* && $BASH_SUBSHELL == 0 ]]; then
    # An interactive shell sends the signals of its terminal to the foreground job itself.
    (_leasehold_call "$@")
  else
    _leasehold_call "$@"
  fi
}

# Runs in the caller's shell, to trap its signals. Bash defers traps while it waits for a foreground
# command, and a background job would overwrite the caller's $!. So the work is done at the start of a
# pipeline, while this shell reads at the end of it.
_leasehold_call() {
  local lh_signal lh_received='' lh_pending='' lh_traps lh_options lh_stdout lh_code
  trap - KILL # Until a subshell changes a trap, `trap -p` lists the inactive traps of its parent.
  lh_traps=$(trap -p HUP INT TERM)
  lh_options=$(shopt -p lastpipe || true; shopt -po pipefail || true)
  if [[ $- == *e* ]]; then lh_options+='; set -e'; fi
  if [[ $- == *m* ]]; then lh_options+='; set -m'; fi
  for lh_signal in HUP INT TERM; do
    if [[ $(trap -p "$lh_signal") == "trap -- '' "* ]]; then continue; fi
    # shellcheck disable=SC2064 # The name of the signal is expanded now.
    trap "lh_received=$lh_signal lh_pending=$lh_signal" "$lh_signal"
  done
  set +em +o pipefail
  shopt -s lastpipe
  exec {lh_stdout}>&1
  {
    exec {lh_report}>&1 >&"$lh_stdout" {lh_stdout}>&-
    eval "$lh_options"
    # Only the command gets these traps and errexit. They could end a process that has to stop the command.
    lh_inherited=$(trap -p ERR DEBUG RETURN)
    trap - ERR DEBUG RETURN
    if [[ $- == *e* ]]; then lh_inherited+=$'\nset -e'; fi
    set +em
    _leasehold_supervise "$@"
  } | _leasehold_relay
  lh_code=${PIPESTATUS[0]}
  exec {lh_stdout}>&-
  trap - HUP INT TERM
  eval "$lh_traps"
  eval "$lh_options"
  if [[ -n $lh_received ]]; then
    kill -s "$lh_received" "$BASHPID"
    # The kernel does not let a signal without a handler end process 1 of a container.
    if [[ $BASHPID == 1 && -z $(trap -p "$lh_received") ]]; then exit "$((128 + $(kill -l "$lh_received")))"; fi
  fi
  return "$lh_code"
}

# Sends trapped signals to the supervisor until it ends. It reports its process id, and then "running".
_leasehold_relay() {
  local supervisor is_running='' text signal
  # A status above 128 is a timeout or a signal.
  until IFS='' read -r supervisor; do (($? > 128)) || return 0; done
  while true; do
    text=''
    IFS='' read -r -t 0.1 text || (($? > 128)) || return 0
    if [[ -n $text ]]; then is_running=1; fi
    kill -0 "$supervisor" 2>/dev/null || return 0
    if [[ -z $lh_pending ]]; then continue; fi
    signal=$lh_pending lh_pending=''
    # SIGINT would not interrupt a shell that waits for curl.
    if [[ -z $is_running ]]; then signal=TERM; fi
    kill -s "$signal" "$supervisor" 2>/dev/null || true
  done
}

# Acquires the lock, runs the command and releases the lock. It ends its shell.
_leasehold_supervise() {
  echo "$BASHPID" >&"$lh_report"
  # The command gets the environment, so these variables have names of their own.
  lh_wait=30s lh_at_most='' lh_query='' lh_fence=0 lh_runs=0 lh_grace=0 lh_lost='' lh_outcome='' lh_end='' lh_killed=''
  while [[ $# -gt 1 && $1 == --?* ]]; do
    if [[ $1 == --wait ]]; then lh_wait=$2; fi
    if [[ $1 == --atMost ]]; then lh_at_most=$2; fi
    lh_query+="&${1#--}=$(_leasehold_encode "$2")"
    shift 2
  done
  if [[ ${2-} == -- ]]; then set -- "$1" "${@:3}"; fi
  if [[ $lh_wait == 0 ]]; then lh_wait=0s; fi
  if [[ $# -lt 2 ]] || ! _leasehold_duration "$lh_wait"; then
    if [[ $# -ge 2 ]]; then _leasehold_warn "--wait '$lh_wait' is not a duration such as 500ms, 30s or 1h30m."; fi
    echo 'usage: leasehold_run [--wait 30s] [--PARAMETER VALUE]... LOCK COMMAND [ARGUMENT]...' >&2
    exit 64
  fi
  lh_wait=$lh_duration
  lh_lock=${LEASEHOLD_URL:-http://127.0.0.1:7117}
  lh_lock=${lh_lock%/}/locks/$(_leasehold_encode "$1")
  lh_id=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
  shift

  # This may fail: a lock that nobody renews expires. A command that outlives this shell keeps the lock.
  trap 'trap "" HUP INT TERM; ((lh_runs)) || _leasehold_insist DELETE "$lh_lock/$lh_id$lh_outcome" "$((lh_fence ? 300 : 0))"' EXIT
  _leasehold_insist POST "$lh_lock?id=$lh_id$lh_query" "$lh_wait"
  if [[ $lh_status == 503 && $lh_wait == 0 ]]; then _leasehold_try_again "$lh_lock?id=$lh_id$lh_query"; fi
  if [[ $lh_status != 200 ]]; then
    echo "leasehold_run: $lh_message" >&2
    case $lh_status in 423) exit 76 ;; 503) exit 69 ;; *) exit 70 ;; esac
  fi

  # In the background, a command that reads from the terminal would be stopped.
  if [[ -t 0 ]]; then exec </dev/null; fi
  lh_group='' lh_early='' lh_last_signal='' lh_last_signal_at=0 lh_mark=LEASEHOLD_UNDER_$lh_id=1
  trap '_leasehold_forward HUP' HUP
  trap '_leasehold_forward INT' INT
  trap '_leasehold_forward TERM' TERM
  echo running >&"$lh_report" || exit 70 # The caller was killed during the wait.
  lh_runs=1
  set -m # Each gets a process group of its own, to end it with its children.
  (
    exec {lh_report}>&-
    export LEASEHOLD_FENCE=$lh_fence "${lh_mark?}"
    eval "$lh_inherited"
    if [[ $(type -t -- "$1") == file ]]; then exec -- "$@"; else "$@"; fi
  ) <&0 &
  command=$!
  _leasehold_renew "$command" "$lh_lock/$lh_id" </dev/null >/dev/null 2>&1 &
  renewal=$!
  set +m
  lh_group=$command
  if [[ -n $lh_early ]]; then _leasehold_forward "$lh_early"; fi
  while kill -0 "$command" 2>/dev/null; do
    kill -0 "$renewal" 2>/dev/null || _leasehold_kill KILL "$command"
    wait -n || true # until one of them ends, or a signal comes
  done
  code=0 outcome=0 was_renewing=1
  wait "$command" || code=$?
  _leasehold_end_children "$command" "$renewal"
  lh_runs=0
  trap '' HUP INT TERM
  case $( ((code > 128)) && kill -l "$code" 2>/dev/null) in
    ABRT | BUS | FPE | ILL | KILL | SEGV | SYS | TRAP) lh_killed=1 ;;
    TERM) lh_end=interrupted ;;
    *) if ((code)); then lh_end=failed; fi ;;
  esac
  if [[ -n $lh_last_signal ]]; then lh_end=interrupted; fi
  if [[ -n $lh_killed ]]; then lh_outcome='?outcome=crashed' lh_end=crashed; fi
  {
    kill -0 "$renewal" || was_renewing=0
    kill -USR1 -- "-$renewal" || true
    wait "$renewal" || outcome=$?
  } 2>/dev/null
  if [[ $outcome == 79 ]]; then
    # The renewal process may have killed a child, whatever the exit code of the command.
    if [[ -z $lh_killed ]]; then lh_end=interrupted; fi
    echo 'leasehold_run: the lock was lost, so the command was ended' >&2
    exit 79
  fi
  if ((outcome && !was_renewing)); then
    echo "leasehold_run: the renewal process exited with code $outcome, so the command was ended" >&2
    exit 79
  fi
  trap - EXIT
  _leasehold_insist DELETE "$lh_lock/$lh_id$lh_outcome" 300
  if [[ -n $lh_lost ]]; then
    _leasehold_warn 'the lock was lost before its release'
    exit 79
  fi
  exit "$code"
}

# A signal to the whole process group, such as Ctrl-C, arrives twice: directly, and from the caller.
# Many programs skip their cleanup on a second signal, so a repetition within a second is dropped.
_leasehold_forward() {
  local lh_now
  if [[ -z $lh_group ]]; then
    lh_early=$1
    return 0
  fi
  _leasehold_now
  if [[ $1 == "$lh_last_signal" ]] && ((lh_now - lh_last_signal_at < 100)); then return 0; fi
  lh_last_signal=$1 lh_last_signal_at=$lh_now
  kill -s "$1" -- "-$lh_group" 2>/dev/null || true
}

# Returns when no process of the command with process group $1 runs. Process $2 renews the lock meanwhile.
_leasehold_end_children() {
  local deadline signal=''
  _leasehold_now
  deadline=$((lh_now + 100))
  while _leasehold_is_running "$1"; do
    _leasehold_now
    if ! kill -0 "$2" 2>/dev/null || [[ -n $signal && $lh_now -ge $deadline ]]; then
      lh_killed=1
      _leasehold_kill KILL "$1"
    elif ((lh_now >= deadline)); then
      signal=TERM deadline=$((lh_now + 100))
      _leasehold_kill TERM "$1"
    fi
    sleep 0.05 || true
  done
  if [[ -n $signal ]]; then
    _leasehold_warn 'ended what the command had left running, before releasing the lock'
  fi
}

# If nobody reads stderr any more, SIGPIPE ends only the subshell.
_leasehold_warn() {
  (echo "leasehold_run: $1" >&2) || true
}

# Sends signal $1 to all processes of the command with process group $2.
_leasehold_kill() {
  local group IFS=$'\n'
  {
    # A stopped process handles SIGTERM only after SIGCONT.
    kill -s "$1" -- "-$2" && kill -CONT -- "-$2" || true
    for group in $(_leasehold_groups "$2"); do
      if [[ $group != "$2" ]]; then kill -s "$1" -- "-$group" && kill -CONT -- "-$group" || true; fi
    done
  } 2>/dev/null
}

# The /proc of another PID namespace has other numbers than our signals.
_leasehold_has_proc() {
  local id
  IFS=' ' read -r id _ 2>/dev/null </proc/self/stat && [[ $id == "$BASHPID" ]]
}

_leasehold_is_running() {
  local stat=''
  if _leasehold_has_proc; then IFS='' read -r -d '' stat 2>/dev/null <"/proc/$1/stat" || true; fi
  if [[ ${stat##*) } == [!ZX]* ]]; then return 0; fi
  # One scan can miss a process that forks and ends meanwhile. A second scan finds its child.
  [[ -n $(_leasehold_groups "$1") || -n $(_leasehold_groups "$1") ]]
}

# Prints the process groups in which the command still runs: its own group $1, and those that programs
# such as `timeout` have created in this session, which are recognized by an inherited variable.
# Zombies do not count, because nobody may ever reap them in a container. Call it in a subshell.
_leasehold_groups() {
  local LC_ALL=C IFS=' ' own_session path stat variable
  local -a fields
  local -A found=()
  set +ef
  trap '' HUP INT TERM # An interrupted scan would look like the end of the command.
  exec 2>/dev/null
  if ! _leasehold_has_proc || ! read -r stat </proc/self/stat; then
    if kill -0 -- "-$1"; then echo "$1"; fi
    return 0
  fi
  # shellcheck disable=SC2206 # State, parent, group and session follow the name, as plain words.
  fields=(${stat##*) })
  own_session=${fields[3]}
  for path in /proc/[0-9]*; do
    stat=''
    read -r -d '' stat <"$path/stat"
    # shellcheck disable=SC2206
    fields=(${stat##*) })
    if [[ ${fields[3]-} != "$own_session" || -n ${found[${fields[2]}]-} ]]; then continue; fi
    # The state is that of the main thread, which other threads can outlive.
    if [[ ${fields[0]} == [ZX] ]]; then
      if ((fields[17] <= 1)); then continue; fi
      for path in "$path"/task/*; do [[ ${path##*/} == "${stat%% *}" ]] || break; done
    fi
    if [[ ${fields[2]} != "$1" ]]; then
      variable=''
      while [[ $variable != "$lh_mark" ]] && read -r -d '' variable; do :; done <"$path/environ"
      if [[ $variable != "$lh_mark" ]]; then continue; fi
    fi
    found[${fields[2]}]=1
    echo "${fields[2]}"
  done
}

# Renews until the command ends. Without a renewal, it ends the command in the last fifth of the time.
_leasehold_renew() {
  local third left end
  trap '' HUP INT TERM # The command needs the lock while it shuts down. SIGUSR1 ends the renewal.
  while _leasehold_is_running "$1"; do
    _leasehold_now
    left=$((lh_until - lh_now)) third=$(((lh_until - lh_margin - lh_now) / 3))
    if [[ $lh_status == 410 || $third -le 0 ]]; then
      trap 'exit 79' USR1 # The command may end before the rest of this.
      left=$((lh_now + (left < lh_margin ? left : lh_margin)))
      # While the API server is down, responses promise less and less, and so lh_margin shrinks to nothing.
      # The grace period then comes out of the sidecar's margin.
      end=$(((lh_now < lh_until ? lh_now : lh_until) + lh_grace))
      if ((end > left)); then left=$end; fi
      if ((left > lh_now)); then
        _leasehold_kill TERM "$1"
        _leasehold_now
        sleep "$(_leasehold_seconds "$((left - lh_now))")" || true
      fi
      _leasehold_kill KILL "$1"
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

# Repeats a try that has timed out. The sidecar may have to observe a dead holder for two TTLs before it responds.
_leasehold_try_again() {
  [[ $lh_message == 'curl: (28)'* ]] || return 0
  local headers
  headers=$(curl -q --silent --include --noproxy '*' --max-time 1 "${lh_lock%/locks/*}/healthz") || return 0
  if [[ ${headers,,} =~ leasehold-ttl:\ ([0-9]+) ]]; then
    _leasehold_ask POST "$1" "$((BASH_REMATCH[1] * 200 + 500))"
  fi
}

# Sets lh_status and lh_message, and until when the lock is held, which counts from before the request.
_leasehold_ask() {
  local answer key value sent held_for=0 grace=0 ttl=0
  _leasehold_now
  sent=$lh_now lh_status=503
  # curl omits a header without a value.
  answer=$(curl -q --silent --show-error --include --noproxy '*' --max-time "$(_leasehold_seconds "$3")" \
    --request "$1" --header 'Accept: text/plain' --header "Leasehold-Outcome:$lh_end" \
    "$2" 2>&1) || answer+=' (is the sidecar running?)'
  while IFS=' ' read -r key value; do
    value=${value%$'\r'}
    case ${key,,} in
      http/*) lh_status=${value%% *} ;;
      leasehold-fence:) lh_fence=$value ;;
      leasehold-lost:) lh_lost=$value ;;
      leasehold-ttl:) if [[ $value =~ ^[1-9][0-9]* ]]; then ttl=${BASH_REMATCH[0]}; fi ;;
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
    # Half of the sidecar's margin, which is at least a fifth of its TTL or a quarter of any time that it promises.
    grace=$(((lh_until - lh_now) / 8))
    lh_grace=$((grace > lh_grace ? grace : lh_grace))
    lh_grace=$((lh_grace < ttl * 10 ? lh_grace : ttl * 10))
    # After atMost, that margin is 5 s, whatever the TTL.
    if [[ -n $lh_at_most ]] && ((lh_grace > 250)); then lh_grace=250; fi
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

# Sets lh_duration to the hundredths of a second in a duration such as 30s or 1m30s. Fails for other forms.
_leasehold_duration() {
  [[ -n $1 && $1 =~ ^(([0-9]+)h)?(([0-9]+)m)?(([0-9]+)s)?(([0-9]+)ms)?$ ]] || return 1
  local seconds=$((10#0${BASH_REMATCH[2]} * 3600 + 10#0${BASH_REMATCH[4]} * 60 + 10#0${BASH_REMATCH[6]}))
  lh_duration=$((seconds * 100 + 10#0${BASH_REMATCH[8]} / 10))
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
