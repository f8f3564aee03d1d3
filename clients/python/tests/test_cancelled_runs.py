"""When the run of a job that returns in asyncio is incomplete."""

import asyncio
from contextlib import suppress

import pytest
from support import forever

import leasehold


async def catch_cancellation(_):
    asyncio.current_task().cancel()
    with suppress(asyncio.CancelledError):
        await forever()


async def release_after_cancellation(run):
    await catch_cancellation(run)
    await run.release_async()


async def catch_own_timeout(_):
    with suppress(TimeoutError):
        async with asyncio.timeout(0):
            await forever()


async def catch_error_of_task_group(_):
    async def fail():
        raise KeyError

    with suppress(KeyError):
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())
            await forever()


async def cancel_own_helper(run):
    async def helper():
        async with run:
            await catch_cancellation(run)

    await asyncio.create_task(helper())


async def finish_before_cancellation_arrives(_):
    """Ctrl-C cancels the main task like this, while it runs blocking code."""
    asyncio.current_task().cancel()


@pytest.fixture
def job(fake):
    return fake.job("x", every="1h", at_most=60, retries=1)


def test_a_run_that_catches_a_cancellation_is_repeated_and_the_caller_is_cancelled(job):
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(job.try_run_async(catch_cancellation))
    assert job.try_run(lambda run: run.try_number).value == 2


def test_the_sidecar_lists_a_run_that_catches_a_cancellation(real, name):
    job = real.job(name, cron="0 0 1 1 *", at_most=600)
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(job(catch_cancellation)(None))
    assert [each.outcome for each in job.status().unfinished_ticks] == ["failed"]


@pytest.mark.parametrize(
    "work",
    [release_after_cancellation, catch_own_timeout, catch_error_of_task_group, cancel_own_helper],
)
def test_a_run_is_done_if_no_cancellation_has_ended_it_early(job, work):
    assert asyncio.run(job.try_run_async(work))
    assert job.try_run(pytest.fail) is None


def test_a_run_is_done_if_it_has_never_received_the_cancellation(job):
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(job.try_run_async(finish_before_cancellation_arrives))
    assert job.try_run(pytest.fail) is None


def test_a_run_that_begins_after_a_cancellation_is_done(job):
    async def main():
        await catch_cancellation(None)
        return await job.try_run_async(lambda _: asyncio.sleep(0))

    assert asyncio.run(main())
    assert job.try_run(pytest.fail) is None


def test_a_run_that_catches_the_cancellation_for_its_loss_raises_lock_lost(fake, job):
    async def work(_):
        fake.lose("x")
        with suppress(asyncio.CancelledError):
            await forever()

    with pytest.raises(leasehold.LockLost):
        asyncio.run(job.try_run_async(work))
