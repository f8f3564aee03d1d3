"""Work that outlives the block of its hold, and the correct programs that look like it."""

from __future__ import annotations

import asyncio
import contextvars
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from unittest import mock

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


def test_a_normal_release_warns_once_of_a_branch_and_lets_it_finish(fake, caplog):
    async def main():
        released = asyncio.Event()
        async with fake.lock("x") as held:
            branch = await start_branch(held, released.wait)
        released.set()
        await branch

    asyncio.run(main())
    asyncio.run(main())
    assert caplog.text.count("continues without the lock") == 1


def test_an_early_release_in_the_callers_own_blocks_causes_no_warning(fake, caplog):
    with fake.lock("x") as held, held:
        held.release()
    assert not caplog.text


@pytest.mark.parametrize(
    ("ending", "seen"), [("loss", "inner"), ("error", "inner"), ("release", "outer")]
)
def test_only_the_leftover_work_of_a_failed_hold_still_sees_it(fake, ending, seen):
    with fake.election("outer") as term:
        left_over = end_block(fake, ending)
        held = left_over.run(leasehold.current)
        assert (held.name, held.valid) == (seen, seen == "outer")
        assert leasehold.current() is term
        assert contextvars.copy_context().run(leasehold.current) is term


@pytest.mark.parametrize("ending", ["loss", "error"])
def test_leftover_work_can_take_the_lock_itself(fake, ending):
    def retry():
        with fake.lock("inner"):
            leasehold.current().check()
        assert not leasehold.current().valid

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


def current_name():
    return leasehold.current().name


@pytest.mark.parametrize("ending", ["loss", "error"])
@pytest.mark.parametrize("is_nested", [False, True])
def test_the_name_of_an_unchecked_leftover_hold_causes_one_warning(fake, caplog, ending, is_nested):
    with fake.election("outer") if is_nested else nullcontext():
        for _ in range(2):
            assert end_block(fake, ending).run(current_name) == "inner"
    assert caplog.text.count("held.valid and held.name == 'inner'") == 1


def test_only_a_check_by_the_same_work_after_the_release_prevents_the_warning(fake, caplog):
    with suppress(KeyError), fake.lock("x") as held:
        assert leasehold.current().valid
        by_valid, by_check, careless = (contextvars.copy_context() for _ in range(3))
        raise KeyError
    assert not by_valid.run(lambda: leasehold.current().valid)
    with pytest.raises(leasehold.LockLost):
        by_check.run(lambda: leasehold.current().check())
    assert "valid=False" in careless.run(lambda: repr(leasehold.current()))
    assert held.name == by_valid.run(current_name) == by_check.run(current_name)
    assert not caplog.text
    careless.run(current_name)
    assert "Check valid first" in caplog.text


@pytest.mark.parametrize("is_nested", [False, True])
def test_the_name_can_be_patched_and_is_restored(fake, is_nested):
    with fake.election("outer") if is_nested else nullcontext(), fake.lock("x") as held:
        for target in (held, leasehold.current()):
            with mock.patch.object(target, "name", "patched"):
                assert target.name == current_name() == "patched"
            assert target.name == current_name() == "x"


def test_vars_contains_the_name(fake):
    with fake.lock("x") as held:
        assert vars(held)["name"] == "x"
