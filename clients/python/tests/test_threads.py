"""The threads that send the requests of asyncio and start renewals, and the imports."""

import asyncio
import inspect
import subprocess
import sys
import threading
from collections import deque
from functools import partial
from pathlib import Path

import pytest
from support import TIMEOUT, eventually, python

import leasehold
from leasehold import _keepalive_threads, _threads
from leasehold._process import Process
from leasehold._threads import IdleThread, in_thread, to_completion


@pytest.fixture
def idle(monkeypatch):
    """The idle daemon threads, without those of other tests."""
    process = Process()
    monkeypatch.setattr(_threads, "current_process", lambda: process)
    return process.idle_threads[True]


def test_requests_in_a_row_share_a_thread(idle, monkeypatch):
    monkeypatch.setattr(_threads, "IDLE_TIMEOUT", TIMEOUT)

    async def main():
        threads = {await in_thread(threading.current_thread) for _ in range(20)}
        monkeypatch.setattr(_threads, "IDLE_TIMEOUT", 0)
        return threads | {await in_thread(threading.current_thread)}

    [thread] = asyncio.run(main())
    eventually(lambda: not thread.is_alive())
    assert not idle


def test_a_request_never_waits_for_another(idle):
    barrier = threading.Barrier(50, timeout=TIMEOUT)

    async def main():
        for _ in range(2):
            await asyncio.gather(*(in_thread(barrier.wait) for _ in range(50)))

    asyncio.run(main())


def test_a_request_passes_over_a_thread_that_has_stopped_waiting(idle):
    ended = IdleThread()
    assert ended.take() is None
    idle.append(ended)

    async def main():
        return await asyncio.wait_for(in_thread(lambda: "sent"), TIMEOUT)

    assert asyncio.run(main()) == "sent"


def test_a_cancelled_release_is_awaited_until_a_second_cancellation(idle):
    respond = threading.Event()

    async def main():
        release = asyncio.create_task(to_completion(lambda: respond.wait(TIMEOUT)))
        for _ in range(2):
            for _ in range(10):
                await asyncio.sleep(0)
            assert not release.done()
            release.cancel()
        await asyncio.wait([release])
        respond.set()
        assert release.cancelled()

    asyncio.run(main())


def test_a_busy_event_loop_in_a_daemon_thread_does_not_keep_the_process_alive():
    code = """
import asyncio, threading, leasehold.testing
leasehold._threads.IDLE_TIMEOUT = 5
lock, released = leasehold.testing.FakeClient().lock("x"), threading.Event()
async def main():
    while True:
        async with lock:
            await asyncio.sleep(0.01)
        released.set()
threading.Thread(target=asyncio.run, args=[main()], daemon=True).start()
released.wait()
"""
    with python(code, "") as program:
        assert program.wait(TIMEOUT) == 0


@pytest.fixture
def starts(monkeypatch):
    """The threads for keepalives that were started, but have not run yet."""
    threads = []
    monkeypatch.setattr(_keepalive_threads, "start_thread", threads.append)
    monkeypatch.setattr(_keepalive_threads, "_delay", lambda: None)
    return threads


def test_holds_that_keep_arriving_share_one_thread(starts, monkeypatch):
    process, delays, waited = Process(), [], []

    def add_hold():
        added = len(delays)
        _keepalive_threads.call_later(process, lambda: waited.append(len(delays) - added))

    def delay():
        delays.append(None)
        if len(delays) < 20:
            add_hold()

    monkeypatch.setattr(_keepalive_threads, "_delay", delay)
    add_hold()
    starts[0]()
    assert len(starts) == 1
    # A hold that arrives during a delay waits for the rest of it, and for a whole one.
    assert waited == [2] + [1] * 19


def test_a_hold_that_arrives_as_the_thread_ends_is_renewed(starts):
    process, renewed = Process(), []

    class Racing(deque):
        def __bool__(self):
            had_items = len(self) > 0
            if not had_items and renewed == ["first"]:
                _keepalive_threads.call_later(process, partial(renewed.append, "late"))
            return had_items

    process.pending_keepalives = Racing()
    _keepalive_threads.call_later(process, partial(renewed.append, "first"))
    starts.pop()()
    assert (renewed, starts) == (["first", "late"], [])
    _keepalive_threads.call_later(process, partial(renewed.append, "next"))
    starts.pop()()
    assert renewed[-1] == "next"


@pytest.mark.parametrize("mode", ["normal", "all"])
@pytest.mark.parametrize("stays_lazy", [False, True])
def test_the_package_works_under_any_filter_for_lazy_imports(mode, stays_lazy):
    code = f"""
import sys
sys.set_lazy_imports_filter(lambda importer, name, fromlist: {stays_lazy})
sys.set_lazy_imports({mode!r})
import leasehold.testing
with leasehold.testing.FakeClient().election("x") as term:
    print(term.valid)
"""
    result = subprocess.run(
        [sys.executable, "-c", code],
        cwd=Path(leasehold.__file__).parents[1],
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    assert result.stdout == "True\n", result.stderr


def test_a_blocking_program_does_not_import_asyncio(url, name):
    code = f"""
import sys
leasehold.lock({name!r})(lambda: leasehold.current().check())()
print("asyncio" in sys.modules)
"""
    with python(code, url) as program:
        assert program.communicate(timeout=TIMEOUT)[0] == "False\n"


def test_the_annotations_of_all_public_classes_can_be_evaluated():
    """Frameworks and mocks call `inspect.signature`, which evaluates them."""
    for _, public in inspect.getmembers(leasehold, inspect.isclass):
        for _, method in inspect.getmembers(public, inspect.isfunction):
            inspect.signature(method)
