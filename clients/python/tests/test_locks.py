import contextvars
import gc
import math
import pickle
import threading
import time
from contextlib import ExitStack
from datetime import timedelta

import pytest
from freezegun import freeze_time
from support import TIMEOUT, WatchedLock, eventually, in_background

import leasehold
from leasehold import _time


def test_the_garbage_collector_releases_nothing(fake):
    contextvars.Context().run(leasehold.lock("entered").__enter__)
    contextvars.Context().run(fake.lock("acquired").acquire)
    gc.collect()
    assert fake.lock("entered").status().held
    assert fake.lock("acquired").status().held


def test_a_suspension_ends_the_hold_for_good(fake, suspend):
    held = fake.lock("x").acquire()
    suspend(13)
    assert held.lost.is_set()
    assert held.should_stop
    suspend(-13)
    assert not held.valid
    with pytest.raises(leasehold.LockLost):
        held.release()
    assert not fake.lock("x").status().held


@pytest.mark.parametrize(
    ("platform", "clock"), [("darwin", "CLOCK_MONOTONIC"), ("linux", "CLOCK_BOOTTIME")]
)
def test_the_clock_counts_suspension(monkeypatch, platform, clock):
    for each in ("CLOCK_MONOTONIC", "CLOCK_BOOTTIME"):
        monkeypatch.setattr(time, each, each, raising=False)
    monkeypatch.setattr(time, "clock_gettime", lambda clock_id: clock_id)
    assert _time.select_clock(platform)() == clock


@pytest.mark.parametrize("wait", [None, math.inf, timedelta.max, 10**30, "99999999h"])
def test_the_longest_waits_do_not_overflow(client, name, wait):
    first = client.lock(name).acquire()
    lock = WatchedLock(client.lock(name, wait=wait))
    waiter = in_background(lock.acquire)
    eventually(lambda: waiter.done() or lock.has_waiter())
    first.release()
    waiter.result(TIMEOUT).release()


@pytest.mark.parametrize(("text", "seconds"), [("1m30s", 90), ("1h500ms", 3600.5), ("2 s", 2)])
def test_a_duration_may_have_several_units(text, seconds):
    assert _time.seconds(text, "wait") == seconds


@pytest.mark.parametrize("wait", [-1, math.nan, "5", "soon", "1m3m", True, timedelta(seconds=-1)])
def test_a_bad_duration_is_rejected(wait):
    with pytest.raises(ValueError, match="wait must be"):
        leasehold.lock("x", wait)


@pytest.mark.parametrize(
    "create",
    [
        lambda client: client.lock("x" * 1025),
        lambda client: client.lock("x", hold=0.5),
        lambda client: client.lock("x", at_most=0),
        lambda client: client.lock("x", at_most=timedelta.max),
        lambda client: client.lock("x", lock_delay=1.5),
        lambda client: client.lock("x", lock_delay=1, server="fast"),
        lambda client: client.lock("x", metadata={"text": " " * 50}),
        lambda client: client.lock("x", metadata={"number": math.nan}),
        lambda client: client.lock("x", metadata={"list": []}),
        lambda client: client.semaphore("x", 0),
    ],
)
def test_the_fake_rejects_the_options_that_the_sidecar_rejects(client, create):
    with pytest.raises(leasehold.InvalidArgument):
        create(client).acquire()


def test_status_shows_the_holder(client, name):
    lock = client.semaphore(f"{name}/ü ?&+", 3, metadata={"ticket": "a&b + ü", "n": 1})
    with lock:
        status = lock.status()
    assert (status.held, status.holding, status.permits) == (True, 1, 3)
    assert status.holders[0].metadata == {"ticket": "a&b + ü", "n": 1}


def test_a_release_request_reaches_the_holder_and_leaves_the_hold_valid(client, name):
    assert client.lock(name).request_release() == 0
    with client.lock(name) as held:
        assert client.lock(name).request_release("deploy 42") == 1
        assert held.release_requested.wait(TIMEOUT)
        assert "deploy 42" in held.release_reason
        assert held.valid


def test_another_client_object_does_not_hide_reentrancy(real, url, name):
    with real.lock(name), pytest.raises(leasehold.ReentrantError):
        leasehold.Client(url).lock(name).acquire()


def test_a_thread_can_acquire_again_after_another_thread_has_released(fake):
    in_background(fake.lock("x").acquire().release).result(TIMEOUT)
    fake.lock("x").acquire().release()


@pytest.mark.parametrize("use_exit_stack", [False, True])
def test_threads_that_share_a_lock_object_release_their_own_holds(fake, use_exit_stack):
    semaphore, leave = fake.semaphore("x", 2), threading.Event()

    def other():
        with ExitStack() as stack:
            held = stack.enter_context(semaphore)
            assert leave.wait(TIMEOUT)
            return held.valid

    def start_other():
        future = in_background(other)
        eventually(lambda: len(semaphore._blocks) == 2)
        return future

    if use_exit_stack:
        with ExitStack() as stack:
            mine = stack.enter_context(semaphore)
            still_valid = start_other()
    else:
        with semaphore as mine:
            still_valid = start_other()
    assert not mine.valid
    leave.set()
    assert still_valid.result(TIMEOUT)


def test_a_block_that_ends_in_the_context_of_another_block_releases_its_own_hold(fake):
    semaphore = fake.semaphore("x", 2)

    def dependency():
        with semaphore as held:
            yield held

    generator = dependency()
    theirs = in_background(lambda: next(generator)).result(TIMEOUT)
    with semaphore as mine:
        generator.close()
        assert (theirs.valid, mine.valid) == (False, True)


def test_errors_survive_pickling_and_holds_refuse_it(fake):
    error = pickle.loads(pickle.dumps(leasehold.LockTimeout("TIMEOUT", "taken", 423)))
    assert (type(error), error.status, str(error)) == (leasehold.LockTimeout, 423, "TIMEOUT: taken")
    with fake.lock("x") as held, pytest.raises(TypeError, match="pass its fence"):
        pickle.dumps(held)


def test_the_module_function_is_the_lock_of_a_default_client(client, name):
    with leasehold.lock(name, "60s", metadata={"a": 1}) as held:
        assert isinstance(held.lost, threading.Event)
        assert client.lock(name).status().holders[0].metadata == {"a": 1}
        context = contextvars.copy_context()
        waiter = in_background(lambda: context.run(leasehold.lock(name).acquire))
        assert isinstance(waiter.exception(TIMEOUT), leasehold.ReentrantError)


@pytest.mark.parametrize("option", ["hold", "at_most", "lock_delay"])
def test_the_module_function_reads_a_number_as_seconds(option):
    assert list(leasehold.lock("x", **{option: 3600})._resource.query.values()) == ["3600000ms"]


def test_an_exit_stack_leaves_its_block_after_an_early_release(fake):
    lock, rival = fake.lock("x"), contextvars.Context()
    with ExitStack() as stack:
        stack.enter_context(lock).release()
        rival_hold = rival.run(lock.__enter__)
    assert rival_hold.valid


def test_a_holder_gets_further_permits_but_never_waits_for_them(client, name):
    semaphore = client.semaphore(name, 3, wait=None)
    with semaphore, semaphore, semaphore.try_acquire():
        assert semaphore.try_acquire() is None
        with pytest.raises(leasehold.ReentrantError, match="detach"):
            semaphore.acquire()


def test_a_reader_reads_again_unless_a_writer_waits(client, name):
    lock = client.read_write_lock(name, wait=None)

    def blocks_readers():
        if held := lock.read.try_acquire():
            held.release()
        return held is None

    with lock.read, lock.read:
        assert lock.write.try_acquire() is None
        with pytest.raises(leasehold.ReentrantError):
            lock.write.acquire()
        writing = in_background(lock.write.acquire)
        eventually(blocks_readers)
        with pytest.raises(leasehold.ReentrantError):
            lock.read.acquire()
    writing.result(TIMEOUT).release()


def test_a_caller_can_wait_for_a_hold_that_it_has_detached(client, name):
    lock = WatchedLock(client.lock(name, wait=TIMEOUT))
    first = client.lock(name).acquire()
    assert lock.try_acquire() is None
    first.detach()
    in_background(lambda: (eventually(lock.has_waiter), first.release()))
    with lock as second:
        assert second.fence > first.fence


@pytest.mark.parametrize("method", ["release", "detach"])
def test_an_inner_exit_stack_leaves_the_outer_permit_alone(fake, method):
    semaphore = fake.semaphore("x", 2)
    with semaphore as outer:
        with ExitStack() as stack:
            getattr(stack.enter_context(semaphore), method)()
        assert outer.valid


def test_waits_end_under_freezegun(fake):
    with freeze_time("2026-01-01"):
        rival = fake.rival("x")
        assert not rival.should_stop.wait(0.01)
        with pytest.raises(leasehold.LockTimeout):
            fake.lock("x", wait=0.01).acquire()
        # Otherwise the hold expires during a later test, and the loss appears in its log.
        rival.release()
        fake.set_unavailable()
        with pytest.raises(leasehold.Unavailable):
            fake.lock("y", wait=0.1).acquire()
