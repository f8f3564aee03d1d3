"""Takes a lock that programs in Node want too, and prints from when until when it has held it: lines of JSON."""

import json
import signal
import sys
import time

from leasehold import LeaseholdError, lock

HOLD_SECONDS = 5


def now() -> int:
    """Milliseconds on the clock of the node."""
    return int(time.time() * 1000)


def tell(event: str, at: int, **more: str) -> None:
    print(json.dumps({"at": at, "event": event, **more}), flush=True)


# The first process of a container ends on SIGTERM only if it says so.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
while True:
    try:
        with lock("shared", wait="60s") as held:
            fence = str(held.fence)
            last = now()
            end = time.monotonic() + HOLD_SECONDS
            try:
                tell("holds", last, fence=fence)
                while time.monotonic() < end:
                    # The time is read first: what is valid afterwards was valid then.
                    moment = now()
                    if not held.valid:
                        break
                    last = moment
                    time.sleep(0.01)
            finally:
                tell("held", last, fence=fence)
    except LeaseholdError as error:
        tell("failed", now(), error=str(error))
        time.sleep(0.1)
