#!/bin/sh
# etcd 3.5, started by the arguments with which harness/cluster starts etcd. It takes unix://host:port only, and
# makes a socket of that name in its working directory.
here=$(cd "$(dirname "$0")" && pwd)
for argument; do
  shift
  case $argument in
    --data-dir=*) directory=$(dirname "${argument#*=}") ;;
    --listen-client-urls=*)
      ln -sf "$directory/client:1" "${argument#*=unix://}"
      argument=--listen-client-urls=unix://client:1
      ;;
    --listen-peer-urls=*) argument=--listen-peer-urls=unix://peer:1 ;;
  esac
  set -- "$@" "$argument"
done
cd "$directory" && exec "$here/etcd-3.5" "$@"
