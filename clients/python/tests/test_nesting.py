import asyncio
import gc
import weakref
from contextlib import ExitStack

import pytest
from support import forever

import leasehold


def test_a_block_of_the_current_hold_does_not_release_it(fake):
    seen = []

    def work(*_):
        with leasehold.current() as held:
            pass
        seen.append(held.valid)

    async def work_async():
        async with leasehold.current() as held:
            pass
        seen.append(held.valid)

    lock = fake.lock("x")
    with lock:
        work()
    with lock.acquire():
        work()
    lock(work)()
    fake.lock("outer")(lock(work))()
    fake.job("job", every=1, at_most=60)(work)()
    fake.election("leader").run(work)
    asyncio.run(lock(work_async)())
    assert seen == [True] * 7
    assert not lock.status().held


def test_a_decorated_function_releases_although_a_block_of_its_hold_is_still_open(fake):
    with ExitStack() as stack:
        held = fake.lock("x")(lambda: stack.enter_context(leasehold.current()))()
        assert held.should_stop
        assert not fake.lock("x").status().held


@pytest.mark.parametrize("lost", ["outer", "job", "inner"])
def test_stacked_decorators_report_the_loss_of_any_hold(fake, lost):
    @fake.lock("outer")
    @fake.job("job", every=1, at_most=60)
    @fake.lock("inner")
    def work():
        held = leasehold.current()
        assert (held.name, held.valid, bool(held.should_stop)) == ("inner", True, False)
        fake.lose(lost)
        assert (held.valid, bool(held.lost), bool(held.should_stop)) == (False, True, True)
        assert leasehold.current_run().valid == (lost == "inner")
        assert leasehold.current_run().try_number == 1
        assert fake.lock("inner").status().held == (lost != "inner")
        held.check()
        pytest.fail("check() did not raise")

    with pytest.raises(leasehold.LockLost):
        work()
    assert not fake.lock("inner").status().held


@pytest.mark.parametrize("lost", ["outer", "inner"])
def test_a_loss_cancels_an_async_block_of_the_current_hold(fake, lost):
    @fake.lock("outer")
    @fake.lock("inner")
    async def work():
        async with leasehold.current():
            fake.lose(lost)
            await forever()

    with pytest.raises(leasehold.LockLost):
        asyncio.run(work())


def test_a_request_to_resign_reaches_the_work_under_an_inner_lock(fake):
    with fake.election("leader"), fake.lock("x"):
        fake.request_release("leader")
        assert leasehold.current().should_stop
        assert leasehold.current().valid


def test_an_inner_hold_stays_valid_after_the_outer_block_has_released(fake):
    with fake.lock("outer"):
        inner = fake.lock("inner").acquire()
    assert leasehold.current().valid
    assert not leasehold.current().should_stop
    leasehold.current().release()
    assert not inner.valid


def test_a_cleanup_around_the_outer_block_holds_its_own_lock_after_a_loss(fake):
    cleaned = []

    @fake.lock("inner")
    def clean_up():
        leasehold.current().check()
        cleaned.append(leasehold.current().name)

    def work():
        try:
            with fake.lock("outer") as held:
                fake.lose("outer")
                held.check()
        finally:
            clean_up()

    with pytest.raises(leasehold.LockLost):
        work()
    assert cleaned == ["inner"]


def test_an_outer_hold_does_not_keep_released_inner_holds_in_memory(fake):
    with fake.lock("outer"):
        view = weakref.ref(fake.lock("inner")(leasehold.current)())
        gc.collect()
        assert view() is None
