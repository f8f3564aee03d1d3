"""Sends a report every second, in one of all Pods. Needs nothing but Python's standard library."""

import os
import signal
import sys
import time
import urllib.request

LEADER = os.environ.get("LEADER_URL", "http://127.0.0.1:4040/leader")
# Ignore HTTP_PROXY: a proxy cannot reach the sidecar, so no Pod would ever work.
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def leads() -> bool:
    """Asks the sidecar. A positive answer counts for 5 seconds from now."""
    try:
        with DIRECT.open(LEADER, timeout=2) as answer:
            return answer.status == 200
    except OSError:  # also for an answer of 503
        return False


def send_report() -> None:
    """One step of the leader's work: well below 5 seconds. Ask again before the next one."""
    print(f"sends the report of {time.time():.3f}", flush=True)


# The first process of a container ends on SIGTERM only if it says so.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
print("starts", flush=True)
while True:
    if leads():
        send_report()
    time.sleep(1)
