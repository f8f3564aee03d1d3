"""Work that outlives the block of its hold, and the correct programs that look like it."""

import asyncio
import contextvars
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress

import pytest
from support import TIMEOUT, eventually_async, forever, in_background

import leasehold


async def start_branch(held, work=forever):
    async def branch():
        async with held:
            await work()

    task = asyncio.ensure_future(branch())
    await asyncio.sleep(0)
    return task


def end_block(fake, ending):
    """Returns the context of work that a block has left running."""
    with suppress(KeyError, leasehold.LockLost), fake.lock("inner"):
        left_over = contextvars.copy_context()
        if ending == "loss":
            fake.lose("inner")
        elif ending == "error":
            raise KeyError
    return left_over


def test_a_branch_learns_which_error_has_ended_its_hold_which_is_not_lost(fake):
    async def main():
        with pytest.raises(KeyError):  # noqa: PT012
            async with fake.lock("x") as held:
                branch = await start_branch(held)
                raise KeyError
        with pytest.raises(leasehold.LockLost, match="was released, because its block raised Key"):
            await branch
        assert not held.lost
        held.release()

    asyncio.run(main())


def test_an_error_in_a_blocking_owner_cancels_a_branch_on_another_thread(fake):
    async def main(held):
        await (await start_branch(held))

    with suppress(KeyError), fake.lock("x") as held:
        branch = in_background(lambda: asyncio.run(main(held)))
        asyncio.run(eventually_async(lambda: held._interrupters))
        raise KeyError
    assert isinstance(branch.exception(TIMEOUT), leasehold.LockLost)


def test_a_request_to_resign_cancels_the_branches_of_a_leader(fake):
    async def main():
        async with fake.election("x") as term:
            branch = await start_branch(term)
            fake.request_release("x")
            await forever()
        with pytest.raises(leasehold.LockLost):
            await branch

    asyncio.run(main())


def test_an_error_does_not_cancel_the_owner_through_a_block_in_its_suspended_generator(fake):
    async def rows(held):
        async with held:
            yield

    async def main():
        with suppress(KeyError):
            async with fake.lock("x") as held:
                generator = rows(held)
                await generator.__anext__()
                raise KeyError
        await asyncio.sleep(0)
        await generator.aclose()

    asyncio.run(main())


def by_block(lock, start):
    with lock as held:
        start(held)


def by_block_of_the_hold(lock, start):
    with lock.acquire() as held:
        start(held)


def by_decorator(lock, start):
    lock(lambda: start(leasehold.current()))()


def by_closed_generator(lock, start):
    @lock
    def rows():
        yield start(leasehold.current())

    generator = rows()
    next(generator)
    generator.close()


def by_release(lock, start):
    held = lock.acquire()
    start(held)
    held.release()


def by_release_of_current(lock, start):
    with lock:
        start(leasehold.current())
        leasehold.current().release()


def by_async_block(lock, start):
    async def main():
        async with lock as held:
            start(held)

    asyncio.run(main())


def by_async_decorator(lock, start):
    @lock
    async def main():
        start(leasehold.current())

    asyncio.run(main())


def by_async_generator(lock, start):
    @lock
    async def rows():
        yield start(leasehold.current())

    async def main():
        return [row async for row in rows()]

    asyncio.run(main())


def by_release_async(lock, start):
    async def main():
        held = await lock.acquire_async()
        start(held)
        await held.release_async()

    asyncio.run(main())


class Worker:
    """A thread that stays in a block of a hold until `finish`."""

    def start(self, held):
        self.held, self.resumed, entered = held, threading.Event(), threading.Event()

        def work():
            with held:
                entered.set()
                self.resumed.wait(TIMEOUT)
                held.check()

        self.outcome = in_background(work)
        assert entered.wait(TIMEOUT)

    def finish(self):
        self.resumed.set()
        self.outcome.result(TIMEOUT)


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("program", [each for key, each in globals().items() if key[:3] == "by_"])
def test_the_last_block_releases_if_another_thread_is_in_one(client, name, program, is_nested):
    lock, worker = client.lock(name), Worker()
    with client.lock(f"{name}/outer") if is_nested else nullcontext():
        program(lock, worker.start)
        assert lock.try_acquire() is None
        worker.finish()
    assert not lock.status().held


def test_a_term_and_a_run_last_until_their_last_block_ends(fake):
    election, job = fake.election("leader"), fake.job("job", every=60, at_most=60)
    for resource, run in ((election, election.run), (job, job.try_run)):
        worker = Worker()
        run(worker.start)
        assert resource.status().held
        worker.finish()
        assert not resource.status().held


def test_a_task_keeps_the_lock_after_the_owner_has_left_and_is_asked_to_stop(fake):
    async def main():
        resumed = asyncio.Event()
        async with fake.lock("x") as held:
            branch = await start_branch(held, resumed.wait)
        assert (held.valid, bool(held.should_stop)) == (True, True)
        with pytest.raises(leasehold.LockTimeout):  # The owner has left, so it waits like a rival.
            await fake.lock("x").acquire_async(wait=0)
        resumed.set()
        await branch
        assert not fake.lock("x").status().held

    asyncio.run(main())


@pytest.mark.parametrize("ending", ["loss", "error"])
def test_a_failure_releases_at_once_although_another_thread_is_in_a_block(fake, ending):
    def start(held):
        worker.start(held)
        if ending == "error":
            raise KeyError
        fake.lose("x")

    worker = Worker()
    with pytest.raises(KeyError if ending == "error" else leasehold.LockLost):
        by_block(fake.lock("x"), start)
    assert not fake.lock("x").status().held
    with pytest.raises(leasehold.LockLost):
        worker.finish()


@pytest.mark.parametrize("program", [by_block, by_block_of_the_hold, by_release])
def test_no_block_starts_between_the_end_of_the_last_one_and_the_release(fake, program):
    outcomes = []

    def start(held):
        def prepare_release(error):
            del held._prepare_release
            outcomes.append(in_background(held.__enter__).exception(TIMEOUT))
            return held._prepare_release(error)

        held._prepare_release = prepare_release

    program(fake.lock("x"), start)
    assert [type(each) for each in outcomes] == [leasehold.LockLost]
    assert not fake.lock("x").status().held


def test_an_early_release_does_not_wait_for_the_blocks_of_the_acquirer(fake):
    for release in (lambda: held.release(), lambda: in_background(held.release).result(TIMEOUT)):
        with fake.lock("x") as held, held:
            release()
            assert not fake.lock("x").status().held


@pytest.mark.parametrize("ending", ["loss", "error"])
@pytest.mark.parametrize("is_nested", [False, True])
def test_current_raises_only_in_the_leftover_work_of_a_failed_hold(fake, ending, is_nested):
    with fake.election("outer") if is_nested else nullcontext() as term:
        left_over = end_block(fake, ending)
        with pytest.raises(leasehold.LockLost, match="inner") as caught:
            left_over.run(leasehold.current)
        # `suppress(LookupError)` must not let the work go on without the lock.
        assert not isinstance(caught.value, LookupError)
        if is_nested:
            assert leasehold.current() is term
            assert contextvars.copy_context().run(leasehold.current) is term


def test_after_a_normal_release_current_returns_the_enclosing_hold(fake):
    with fake.election("outer") as term:
        assert end_block(fake, "release").run(leasehold.current) is term


def test_current_run_raises_in_the_leftover_work_of_a_failed_run(fake):
    contexts = []

    def work(_):
        contexts.append(contextvars.copy_context())
        raise KeyError

    with suppress(KeyError):
        fake.job("x", every=60, at_most=60).try_run(work)
    with pytest.raises(leasehold.LockLost):
        contexts[0].run(leasehold.current_run)


@pytest.mark.parametrize("ending", ["loss", "error"])
def test_leftover_work_can_take_the_lock_itself(fake, ending):
    def retry():
        with fake.lock("inner"):
            leasehold.current().check()
        with pytest.raises(leasehold.LockLost):
            leasehold.current()

    end_block(fake, ending).run(retry)


@pytest.mark.parametrize("inherits", [False, True])
def test_a_lost_hold_that_another_thread_releases_does_not_hide_the_enclosing_one(fake, inherits):
    with fake.election("outer") as term:
        held = fake.lock("inner").acquire()
        fake.lose("inner")
        context = contextvars.copy_context() if inherits else contextvars.Context()
        assert in_background(lambda: context.run(held.release)).exception(TIMEOUT)
        assert leasehold.current() is term


def test_a_pool_thread_does_not_keep_the_failed_hold_of_an_earlier_task(fake):
    def work(held):
        with held:
            pass

    with ThreadPoolExecutor(1) as pool:
        with suppress(KeyError), fake.lock("x") as held:
            pool.submit(work, held).result()
            raise KeyError
        assert isinstance(pool.submit(leasehold.current).exception(), LookupError)


def test_a_chain_of_failing_tasks_does_not_collect_their_holds(fake):
    context = contextvars.Context()
    for _ in range(10):
        context = context.run(end_block, fake, "error")
    assert len(context.run(leasehold._context.visible_holds)) <= 2
