"""Shares a lock and a job with programs in other languages, and prints JSON lines about both."""

import json
import os
import signal
import sys
import threading
import time
from collections.abc import Callable

import leasehold

client = leasehold.Client()


def now() -> int:
    return int(time.time() * 1000)


def report(event: str, at: int, **fields: object) -> None:
    os.write(1, f"{json.dumps({'at': at, 'event': event, **fields})}\n".encode())


def hold_lock() -> None:
    with client.lock("shared", wait=60) as held:
        last, end = now(), time.monotonic() + 1
        held.check()
        try:
            report("holds", last, fence=str(held.fence))
            while time.monotonic() < end:
                # The time is read first: a hold that is valid afterwards was valid then.
                moment = now()
                if not held.valid:
                    break
                last = moment
                time.sleep(0.01)
        finally:
            report("held", last, fence=str(held.fence))


def run_job() -> None:
    job = client.job("shared-job", every=2, at_most=30)
    job.try_run(lambda run: report("ran", now(), tick=round(run.tick.timestamp() * 1000)))
    time.sleep(0.2)


def repeat(step: Callable[[], None]) -> None:
    while True:
        try:
            step()
        except leasehold.LeaseholdError as error:
            print(error, file=sys.stderr)
            report("failed", now())
            time.sleep(0.1)


def share() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    threading.Thread(target=repeat, args=(run_job,), daemon=True).start()
    repeat(hold_lock)
