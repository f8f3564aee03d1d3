"""Programs in Python's idioms deposit into an account, with a fault at each of their steps.

No update may be lost, no loss may go unreported, and the lock must end up free.
"""

import asyncio
import contextvars
import inspect
import threading
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import AsyncExitStack, ExitStack, contextmanager
from typing import Any

import pytest
from support import TIMEOUT, eventually, in_background

import leasehold
from leasehold._threads import in_thread

STEPS = ["before the read", "before the write", "after the write"]


class Failure(Exception):
    pass


class Account:
    """Pauses a deposit at one step, until the test has caused its fault."""

    def __init__(self, step: str) -> None:
        self.balance = self.deposits = 0
        self.step = step
        self.paused: Future[leasehold.Held] = Future()
        self.resumed: Future[None] = Future()
        self.other_branch: Future[None] = Future()
        """Fails with the error of the program, or succeeds when the deposit has ended."""
        self.ended = threading.Event()

    def deposit(self, find_hold: Callable[[], leasehold.Held] = leasehold.current) -> None:
        """Blocking code has to check its hold before it writes."""
        with self._tracked():
            for step in self._steps(lambda: find_hold().check()):
                if step == self.step:
                    self.paused.set_result(find_hold())
                    self.resumed.result(TIMEOUT)

    async def deposit_async(self) -> None:
        """A coroutine checks nothing, and relies on its cancellation."""
        with self._tracked():
            for step in self._steps(lambda: None):
                if step == self.step:
                    self.paused.set_result(leasehold.current())
                    await until(self.resumed)

    def _steps(self, check: Callable[[], None]) -> Any:
        yield STEPS[0]
        value = self.balance
        yield STEPS[1]
        check()
        self.balance, self.deposits = value + 1, self.deposits + 1
        yield STEPS[2]

    @contextmanager
    def _tracked(self) -> Any:
        try:
            yield
        finally:
            if not self.other_branch.done():
                self.other_branch.set_result(None)
            self.ended.set()


async def until(future: Future[None]) -> None:
    await in_thread(lambda: wait([future], TIMEOUT))
    # A cancellation that is already due takes a few turns of the event loop.
    for _ in range(10):
        await asyncio.sleep(0)
    future.result()


def block(lock, account):
    with lock:
        account.deposit()


def decorator(lock, account):
    lock(account.deposit)()


def exit_stack(lock, account):
    with ExitStack() as stack:
        stack.enter_context(lock)
        account.deposit()


def generator(lock, account):
    @lock
    def rows():
        yield
        yield account.deposit()

    list(rows())


def handed_to_a_thread(lock, account):
    def work(held):
        with held:
            account.deposit()

    with ThreadPoolExecutor() as pool:
        pool.submit(work, lock.acquire().detach()).result()


def executor(lock, account):
    with lock as held, ThreadPoolExecutor() as pool:
        pool.submit(account.deposit, lambda: held)
        account.other_branch.result(TIMEOUT)


def bare_thread(lock, account):
    with lock:
        context = contextvars.copy_context()
        in_background(lambda: context.run(account.deposit))
        account.other_branch.result(TIMEOUT)


def future_in_a_block_of_the_hold(lock, account):
    def work(held):
        with held:
            account.deposit()

    with lock as held:
        deposit = in_background(lambda: work(held))
        wait([deposit, account.other_branch], TIMEOUT, FIRST_COMPLETED)
        account.other_branch.result()
        deposit.result(TIMEOUT)


async def async_block(lock, account):
    async with lock:
        await account.deposit_async()


async def async_decorator(lock, account):
    await lock(account.deposit_async)()


async def async_exit_stack(lock, account):
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(lock)
        await account.deposit_async()


async def async_generator(lock, account):
    @lock
    async def rows():
        yield
        yield await account.deposit_async()

    [row async for row in rows()]


async def task_group(lock, account):
    async with lock, asyncio.TaskGroup() as group:
        group.create_task(account.deposit_async())
        group.create_task(until(account.other_branch))


async def branch(account):
    async with leasehold.current():
        await account.deposit_async()


async def gather(lock, account):
    async with lock:
        await asyncio.gather(branch(account), until(account.other_branch))


async def gather_in_a_decorator(lock, account):
    @lock
    async def work():
        await asyncio.gather(branch(account), until(account.other_branch))

    await work()


async def task(lock, account):
    async with lock:
        deposit = asyncio.ensure_future(branch(account))
        deposit.add_done_callback(lambda done: done.cancelled() or done.exception())
        await until(account.other_branch)
        await deposit


async def to_thread(lock, account):
    async with lock:
        await asyncio.gather(asyncio.to_thread(account.deposit), until(account.other_branch))


FLAT = [block, decorator, exit_stack, generator, handed_to_a_thread]
FLAT += [async_block, async_decorator, async_exit_stack, async_generator]
# These keep the lock until the deposit has ended, also if the other branch fails.
STRUCTURED = [executor, task_group]
UNSTRUCTURED = [bare_thread, future_in_a_block_of_the_hold]
UNSTRUCTURED += [gather, gather_in_a_decorator, task, to_thread]


class Exit(BaseException):
    """Like `SystemExit`, but asyncio does not stop its loop for it and cancel all tasks."""


def run(program, client, name, account):
    """Returns the program's error. An enclosing hold stays valid, and the program keeps running."""

    async def main():
        async with client.lock(f"{name}/outer"):
            try:
                await program(client.lock(name), account)
            except BaseException as error:
                return error
            finally:
                await in_thread(lambda: account.ended.wait(TIMEOUT))

    if inspect.iscoroutinefunction(program):
        return asyncio.run(main())
    with client.lock(f"{name}/outer"):
        try:
            return program(client.lock(name), account)
        except BaseException as error:
            return error
        finally:
            account.ended.wait(TIMEOUT)


@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("fault", ["none", "released by force", "expired", "error", "exit"])
@pytest.mark.parametrize("program", [*FLAT, *STRUCTURED, *UNSTRUCTURED])
def test_no_update_is_lost_and_no_loss_is_silent(client, name, caplog, program, fault, step):
    def rival():
        with client.lock(name, wait=TIMEOUT):
            account.balance += 100

    account = Account(step)
    outcome = in_background(lambda: run(program, client, name, account))
    view = account.paused.result(TIMEOUT)
    held = getattr(view, "_inner", view)
    is_loss = fault in ("released by force", "expired")
    if fault == "released by force":
        held._claim.withdraw()
    elif fault == "expired":
        eventually(lambda: setattr(held, "_valid_until", 0) or held.lost)
    elif fault != "none":
        failing = account.resumed if program in FLAT else account.other_branch
        failing.set_exception(Failure() if fault == "error" else Exit())
    if is_loss:
        assert held.lost.wait(TIMEOUT)
        held._claim.withdraw()
    rival_deposit = in_background(rival)
    if is_loss or (fault != "none" and program not in STRUCTURED):
        rival_deposit.result(TIMEOUT)
    if not account.resumed.done():
        account.resumed.set_result(None)
    error = outcome.result(TIMEOUT)
    rival_deposit.result(TIMEOUT)

    assert account.balance == 100 + account.deposits
    assert not client.lock(name).status().held
    if is_loss:
        assert isinstance(error, leasehold.LockLost)
        eventually(lambda: f"Lost the lock {name!r}" in caplog.text)
        assert account.deposits == (step == "after the write")
    elif fault == "none":
        assert (error, account.deposits, caplog.text.count(name)) == (None, 1, 0)
    else:
        (cause,) = getattr(error, "exceptions", [error])
        assert isinstance(cause, Failure if fault == "error" else Exit)
