#!/bin/sh
# kine with its default settings, started by the arguments with which harness/cluster starts etcd.
here=$(cd "$(dirname "$0")" && pwd)
for argument; do
  case $argument in
    --data-dir=*) directory=${argument#*=} ;;
    --listen-client-urls=*) address=${argument#*=} ;;
  esac
done
# Its database is ./db/state.db unless told.
mkdir -p "$directory" && cd "$directory" || exit
exec "$here/kine" --listen-address="$address" --metrics-bind-address=0
