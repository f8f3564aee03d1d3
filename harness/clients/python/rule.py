"""The program for the table of rules: see test/clients/README.md."""

import asyncio
import os
import signal
import sys
import threading
import time
from contextlib import suppress

import leasehold

FOREVER = 3600


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


class Program:
    def __init__(self, kind: str, name: str, work: str) -> None:
        self.kind, self.work = kind, work
        client = leasehold.Client()
        wait, at_most = (3 if work == "time-out" else FOREVER), (5 if work == "overrun" else None)
        self.lock = client.lock(name, wait=wait, at_most=at_most)
        if kind == "permit":
            self.lock = client.semaphore(name, 1)
        self.election = client.election(name)
        self.job = client.job(name, every=1, at_most=at_most or FOREVER)

    def start(self, held: leasehold.Held) -> bool:
        """Does the part of the work that needs no signal. Returns whether the work goes on."""
        say(f"started {os.getpid()} {held.fence}")
        if self.work == "fail":
            raise TimeoutError("the password is hunter2")
        if self.work in ("ignore", "overrun"):
            time.sleep(FOREVER)
        return self.work != "return"

    def stop(self) -> None:
        say("told")
        if self.work == "linger":
            sys.stdin.readline()

    def body(self, held: leasehold.Held) -> None:
        if not self.start(held):
            return
        if self.work == "nest":
            self.lock.acquire()
        try:
            held.should_stop.wait()
        finally:
            self.stop()
        held.check()

    async def body_async(self, held: leasehold.Held) -> None:
        if not self.start(held):
            return
        if self.work == "nest":
            await self.lock.acquire_async()
        try:
            await asyncio.sleep(FOREVER)
        finally:
            self.stop()

    def run(self) -> None:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
        if self.kind == "term":
            self.election.run(self.body)
        elif self.kind == "run":
            self.job.try_run(self.body)
        elif self.kind == "lock":
            with self.lock as held:
                self.body(held)
        else:
            for _ in range(3):
                threading.Thread(target=self.use_permits).start()

    async def run_async(self) -> None:
        stop = self.election.stop if self.kind == "term" else asyncio.current_task().cancel
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop)
        if self.kind == "term":
            await self.election.run_async(self.body_async)
        elif self.kind == "run":
            await self.job.try_run_async(self.body_async)
        elif self.kind == "lock":
            async with self.lock as held:
                await self.body_async(held)
        else:
            await asyncio.gather(*(self.use_permits_async() for _ in range(3)))

    def use_permits(self) -> None:
        for _ in range(10):
            with suppress(TimeoutError), self.lock as held:
                self.body(held)

    async def use_permits_async(self) -> None:
        for _ in range(10):
            with suppress(TimeoutError):
                async with self.lock as held:
                    await self.body_async(held)


def rule(*args: str) -> None:
    program = Program(*args[-3:])
    try:
        asyncio.run(program.run_async()) if args[0] == "async" else program.run()
    except leasehold.LeaderReturned as error:
        print(error, file=sys.stderr)
        time.sleep(FOREVER)
