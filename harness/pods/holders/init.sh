#!/bin/sh
# PID 1 of a holder's container. It runs its arguments, and appends their output to a file that outlives the node.
# SIGTERM ends the program and then the container. If only the program dies, the container keeps running.
trap 'kill $!; wait; exit' TERM
# A restarted container stays idle, so that the successor is always another Pod.
if mkdir /dev/shm/started; then
  "$@" >>"/records/$HOSTNAME" &
  wait
fi
sleep infinity &
wait
