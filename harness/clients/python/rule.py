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
# The kinds of work that return after a stop, instead of raising.
RETURNING = ("drain", "release", "inner", "save")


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
        loses_inner = work in ("lose-inner", "release-after-loss")
        self.inner = client.lock(f"{name}-inner", at_most=1 if loses_inner else None)
        self.terms = 0
        self.election = client.election(name)
        self.job = client.job(name, every=1, at_most=at_most or FOREVER)

    def start(self, held: leasehold.Held) -> bool:
        """Does the part of the work that needs no signal. Returns whether the work goes on."""
        say(f"started {os.getpid()} {held.fence}")
        if self.work == "fail":
            raise TimeoutError("the password is hunter2")
        if self.work in ("ignore", "ignore-once", "overrun"):
            time.sleep(FOREVER)
        if self.work == "quit":
            held.check()
        self.terms += 1
        if self.work == "lose-inner" and self.terms == 1:
            self.lose_inner()
        if self.work == "release-after-loss" and self.terms == 1:
            with suppress(ExceptionGroup):
                self.lose_inner()
            held.release()
            return False
        return self.work not in ("return", "quit")

    def lose_inner(self) -> None:
        try:
            with self.inner as held:
                held.lost.wait()
        except leasehold.LockLost as loss:
            raise ExceptionGroup("the steps", [loss]) from None

    def stop(self) -> None:
        say("told")
        if self.work in ("linger", "clean-up"):
            sys.stdin.readline()
            say("finished")
        if self.work == "fail-late":
            raise TimeoutError("the consumer has not stopped")

    def tolerate_stop(self) -> suppress:
        stops = (SystemExit, asyncio.CancelledError) if self.work in RETURNING else ()
        return suppress(*stops)

    def lead(self, term: leasehold.Held) -> None:
        if self.work == "inner":
            with self.inner as held:
                self.body(term)
                say("inner stops" if held.should_stop else "inner goes on")
        elif self.work == "clean-up":
            # A consumer that blocks is stopped from a second thread.
            consumer = threading.Thread(target=self.body, args=[term])
            consumer.start()
            consumer.join()
        else:
            self.body(term)
        for _ in range(5 if self.work == "save" else 0):
            with self.inner as held:
                say("not saved" if held.should_stop else "saved")
        if self.work == "release":
            term.release()

    async def lead_async(self, term: leasehold.Held) -> None:
        if self.work == "inner":
            async with self.inner as held:
                await self.body_async(term)
                say("inner stops" if held.should_stop else "inner goes on")
        elif self.work == "subtask":
            async with asyncio.TaskGroup() as group:
                group.create_task(self.inner(self.body_async)(term))
        else:
            await self.body_async(term)
        for _ in range(5 if self.work == "save" else 0):
            async with self.inner as held:
                say("not saved" if held.should_stop else "saved")
        if self.work == "release":
            await term.release_async()

    def body(self, held: leasehold.Held) -> None:
        with self.tolerate_stop():
            self.block(held)

    async def body_async(self, held: leasehold.Held) -> None:
        with self.tolerate_stop():
            await self.block_async(held)

    def block(self, held: leasehold.Held) -> None:
        if not self.start(held):
            return
        if self.work == "nest":
            self.lock.acquire()
        try:
            held.should_stop.wait()
        finally:
            self.stop()
        held.check()

    async def block_async(self, held: leasehold.Held) -> None:
        if not self.start(held):
            return
        if self.work == "nest":
            await self.lock.acquire_async()
        try:
            await asyncio.sleep(FOREVER)
        finally:
            self.stop()

    def run(self) -> None:
        exits = self.kind != "term" or self.work not in RETURNING
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(0) if exits else self.election.stop())
        if self.work == "ignore-once":
            with self.election as term:
                self.body(term)
        elif self.kind == "term":
            self.election.run(self.lead)
        elif self.kind == "run":
            self.job.try_run(self.body)
        elif self.kind == "lock":
            with self.lock as held:
                self.body(held)
        else:
            for _ in range(3):
                threading.Thread(target=self.use_permits).start()

    async def run_async(self) -> None:
        stop = self.election.stop if self.kind == "term" else sys.exit
        if self.work == "cancel":
            stop = asyncio.current_task().cancel
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop)
        if self.work == "ignore-once":
            async with self.election as term:
                await self.body_async(term)
        elif self.kind == "term":
            await self.election.run_async(self.lead_async)
        elif self.kind == "run":
            await self.job.try_run_async(self.lead_async)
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
