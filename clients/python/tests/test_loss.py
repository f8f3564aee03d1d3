"""Loses the hold under each way to enter one."""

import asyncio
from contextlib import AsyncExitStack, ExitStack, suppress
from unittest.mock import Mock

import pytest
from support import TIMEOUT, forever

import leasehold
from leasehold import _claim, _keepalive_threads, _process

SCOPES = {
    "lock": lambda fake: fake.lock("x"),
    "module": lambda _: leasehold.lock("x"),
    "permit": lambda fake: fake.semaphore("x", 2),
    "read": lambda fake: fake.read_write_lock("x").read,
    "write": lambda fake: fake.read_write_lock("x").write,
    "election": lambda fake: fake.election("x"),
    "job": lambda fake: fake.job("x", every=60, at_most=60),
}
LOCKS = ["lock", "module", "permit", "read", "write"]
BLOCKS = [*LOCKS, "election"]


def block(manager, work):
    with manager:
        work()


def stacked(manager, work):
    with ExitStack() as stack:
        stack.enter_context(manager)
        work()


async def async_block(manager, work):
    async with manager:
        await work()


async def async_stacked(manager, work):
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(manager)
        await work()


async def awaited(acquiring, work):
    await async_block(await acquiring, work)


def each_way(**ways):
    cases = [
        pytest.param(SCOPES[kind], enter, id=f"{way}-{kind}")
        for way, (kinds, enter) in ways.items()
        for kind in kinds
    ]
    return pytest.mark.parametrize(("create", "enter"), cases)


@each_way(
    block=(BLOCKS, async_block),
    stack=(BLOCKS, async_stacked),
    acquired=(BLOCKS, lambda x, work: awaited(x.acquire_async(), work)),
    blocking=(BLOCKS, lambda x, work: async_block(x.acquire(), work)),
    hold_in_stack=(BLOCKS, lambda x, work: async_stacked(x.acquire(), work)),
    other_task=(BLOCKS, lambda x, work: awaited(asyncio.ensure_future(x.acquire_async()), work)),
    tried=(LOCKS, lambda x, work: awaited(x.try_acquire_async(), work)),
    decorator=([*LOCKS, "job"], lambda x, work: x(work)()),
    run=(["job"], lambda x, work: x.try_run_async(work)),
)
def test_a_loss_cancels_async_work(fake, create, enter):
    async def work(*_):
        fake.lose("x")
        await forever()

    async def main():
        with pytest.raises(leasehold.LockLost):
            await enter(create(fake), work)
        assert asyncio.current_task().cancelling() == 0

    asyncio.run(main())


@each_way(
    block=(BLOCKS, block),
    stack=(BLOCKS, stacked),
    acquired=(BLOCKS, lambda x, work: block(x.acquire(), work)),
    tried=(LOCKS, lambda x, work: block(x.try_acquire(), work)),
    decorator=([*LOCKS, "job"], lambda x, work: x(work)()),
    run=(["job"], lambda x, work: x.try_run(work)),
)
def test_blocking_work_sees_a_loss_and_its_caller_gets_an_error(fake, create, enter):
    def work(*_):
        fake.lose("x")
        assert not leasehold.current().valid

    with pytest.raises(leasehold.LockLost):
        enter(create(fake), work)


@pytest.mark.parametrize("enter", [block, lambda *args: asyncio.run(async_block(*args))])
@pytest.mark.parametrize("lost", [True, False])
def test_a_block_does_not_start_under_a_hold_that_has_ended(fake, enter, lost):
    held = fake.lock("x").acquire()
    fake.lose("x") if lost else held.release()
    with pytest.raises(leasehold.LockLost):
        enter(held, pytest.fail)


@pytest.mark.parametrize("error", [OSError, MemoryError, SystemExit])
def test_the_end_of_the_renewal_thread_ends_the_hold_with_its_cause(fake, monkeypatch, error):
    poll = _claim.Claim.poll

    def failing_poll(claim, *arguments):
        if claim.transport is fake._sidecar:
            raise error
        return poll(claim, *arguments)

    monkeypatch.setattr(_claim.Claim, "poll", failing_poll)
    held = fake.lock("x").acquire()
    assert held.lost.wait(TIMEOUT)
    monkeypatch.undo()
    assert not held.valid
    with pytest.raises(leasehold.LockLost, match=f"renewal thread.*{error.__name__}"):
        held.release()


def test_renewals_start_even_if_their_scheduler_is_interrupted(monkeypatch):
    monkeypatch.setattr(_keepalive_threads, "time", Mock(sleep=Mock(side_effect=SystemExit)))
    process = _process.Process()
    for started in (leasehold.Event(), leasehold.Event()):
        _keepalive_threads.call_later(process, started.set)
        assert started.wait(TIMEOUT)


def test_a_loss_ends_nested_blocks_of_one_hold_with_lock_lost(fake):
    async def main():
        async with fake.lock("x") as held, held, held:
            fake.lose("x")
            await forever()

    with pytest.raises(leasehold.LockLost):
        asyncio.run(main())


def test_a_lost_inner_lock_does_not_swallow_the_cancellation_of_a_lost_outer_lock(fake):
    continued = []

    async def main():
        async with fake.lock("outer"):
            with suppress(leasehold.LockLost):
                async with fake.lock("inner"):
                    await asyncio.sleep(0)  # Both blocks now wait for their loss.
                    fake.lose("outer")
                    fake.lose("inner")
                    await forever()
            continued.append(True)

    with pytest.raises(leasehold.LockLost, match="outer"):
        asyncio.run(main())
    assert not continued


def test_a_loss_cancels_a_leader_that_finishes_its_work_after_a_request_to_resign(fake):
    finished = []

    async def main():
        async with fake.election("x"):
            fake.request_release("x")
            with suppress(asyncio.CancelledError):
                await forever()
            fake.lose("x")
            await asyncio.sleep(TIMEOUT)
            finished.append(True)

    with pytest.raises(leasehold.LockLost):
        asyncio.run(main())
    assert not finished


def test_a_loss_cancels_a_leader_only_once_so_that_its_cleanup_can_await(fake):
    cleaned = []

    async def main():
        async with fake.election("x"):
            fake.lose("x")
            try:
                await forever()
            finally:
                await asyncio.sleep(0.01)
                cleaned.append(True)

    with pytest.raises(leasehold.LockLost):
        asyncio.run(main())
    assert cleaned
