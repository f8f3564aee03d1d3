import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import TIMEOUT, WatchedLock, eventually, eventually_async, forever, in_background

import leasehold


def test_tasks_exclude_each_other_without_the_default_executor(client, name):
    lock, inside = client.lock(name, wait=TIMEOUT), []

    async def work():
        async with lock as held:
            inside.append(held)
            await asyncio.sleep(0)
            assert inside == [held]
            inside.pop()

    async def main():
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        await asyncio.gather(*(work() for _ in range(8)))

    # The lock object is not bound to an event loop.
    asyncio.run(main())
    asyncio.run(main())


def test_a_loss_cancels_the_block_and_the_task_can_continue(fake):
    async def work():
        async with fake.lock("x"):
            fake.lose("x")
            await forever()

    async def main():
        with pytest.raises(leasehold.LockLost):
            await work()
        assert asyncio.current_task().cancelling() == 0

    asyncio.run(main())


def test_a_loss_does_not_hide_a_cancellation_from_outside(fake):
    async def main():
        async with fake.lock("x"):
            fake.lose("x")
            try:
                await forever()
            finally:
                asyncio.current_task().cancel()
                await forever()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())


def test_a_cancelled_waiter_leaves_the_queue(client, name):
    lock = WatchedLock(client.lock(name, wait=None))

    async def main():
        waiter = asyncio.ensure_future(lock.acquire_async())
        await eventually_async(lock.has_waiter)
        waiter.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiter

    rival = in_background(lock.acquire).result(TIMEOUT)
    asyncio.run(main())
    assert not lock.has_waiter()
    rival.release()


def test_a_grant_that_crosses_a_cancellation_is_released(fake):
    async def main():
        waiter = asyncio.ensure_future(fake.lock("x").acquire_async())
        await asyncio.sleep(0)
        eventually(lambda: fake.lock("x").status().held)
        waiter.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiter

    asyncio.run(main())
    assert not fake.lock("x").status().held


def test_a_release_completes_if_the_task_is_cancelled_during_it(fake):
    async def main():
        async with fake.lock("x"):
            asyncio.current_task().cancel()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
    assert not fake.lock("x").status().held


def test_a_blocked_event_loop_does_not_stop_renewals(fake, suspend):
    async def main():
        async with fake.lock("x") as held:
            first = held._valid_until
            suspend(5)
            eventually(lambda: held._valid_until > first + 4)

    asyncio.run(main())


def test_a_task_that_the_holder_awaits_does_not_wait_for_the_holder(fake):
    async def main():
        async with fake.lock("x"):
            await asyncio.gather(fake.lock("x", wait=None).acquire_async())

    with pytest.raises(leasehold.ReentrantError):
        asyncio.run(main())


def test_a_hold_that_another_task_acquired_belongs_to_the_task_that_enters_it(fake):
    lock = fake.lock("x", wait=0)

    async def main():
        async with await asyncio.ensure_future(lock.acquire_async()) as held:
            assert leasehold.current() is held
            with pytest.raises(leasehold.ReentrantError):
                await lock.acquire_async()

    asyncio.run(main())
