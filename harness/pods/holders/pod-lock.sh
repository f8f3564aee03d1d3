#!/usr/bin/env bash
# The work of a Pod with a Pod lock. It knows nothing of the lock, and records that it runs.
while true; do
  echo "{\"event\":\"holds\",\"at\":$((${EPOCHREALTIME/./} / 1000)),\"fence\":\"$FENCE\"}"
  sleep 0.1
done
