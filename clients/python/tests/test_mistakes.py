"""Likely mistakes cause one warning, because a correct program could do the same."""

from __future__ import annotations

import asyncio
import logging
from concurrent.futures import Future
from contextvars import Context
from datetime import timedelta

import pytest

import leasehold


@pytest.mark.parametrize("create", ["lock", "election"])
def test_a_blocking_wait_in_a_coroutine_warns_once_and_still_times_out(fake, caplog, create):
    def scope():
        return getattr(fake, create)("x", wait=0.01)

    async def main():
        for _ in range(2):
            with pytest.raises(leasehold.LockTimeout), scope():
                pass

    rival = Context().run(scope().acquire)
    assert not caplog.text
    asyncio.run(main())
    assert caplog.text.count("use `async with`") == 1
    rival.release()


def test_calls_that_do_not_block_the_event_loop_cause_no_warning(fake, caplog):
    async def main():
        fake.lock("x").try_acquire().release()
        async with fake.lock("x"):
            pass
        await asyncio.get_running_loop().run_in_executor(None, fake.lock("x")(lambda: None))

    asyncio.run(main())
    assert not caplog.text


@pytest.mark.parametrize("kind", ["lock", "job"])
@pytest.mark.parametrize("is_done", [False, True])
def test_only_an_unfinished_future_as_a_result_causes_a_warning(fake, caplog, kind, is_done):
    future = Future()
    if is_done:
        future.set_result(None)
    for name in "ab":
        scope = fake.lock(name) if kind == "lock" else fake.job(name, every=60, at_most=60)
        assert scope(lambda: future)() is future
    assert caplog.text.count("unfinished Future") == (not is_done)


def test_an_unfinished_task_as_a_result_causes_a_warning(fake, caplog):
    @fake.lock("x")
    async def start():
        return asyncio.ensure_future(asyncio.Event().wait())

    asyncio.run(start())
    assert "unfinished Task" in caplog.text


def test_a_future_that_cannot_be_inspected_is_returned(fake):
    class Result(Future):
        def done(self):
            raise NotImplementedError

    result = Result()
    assert fake.lock("x")(lambda: result)() is result


def test_a_log_filter_that_raises_fails_no_call_and_skips_no_release(fake, monkeypatch):
    records = []

    def broken(record):
        records.append(record)
        raise LookupError("there is no request id")

    async def main():
        with fake.lock("x", wait=30000) as held:
            await asyncio.to_thread(held.release)

    monkeypatch.setattr(logging.getLogger("leasehold"), "filters", [broken])
    asyncio.run(main())
    assert not fake.lock("x").status().held
    # The unit, the blocking wait, and the release from another thread.
    assert len(records) == 3


def use(client, name, kind, **options):
    if kind == "job":
        client.job(name, **{"every": "24h", "at_most": "24h", **options}).try_run(lambda _: None)
    else:
        getattr(client, kind)(name, **options).acquire().release()


OPTIONS = [
    *(("lock", option) for option in ("wait", "at_most", "lock_delay", "hold")),
    *(("election", option) for option in ("wait", "hold")),
    *(("job", option) for option in ("every", "at_most", "at_least", "hold")),
]


@pytest.mark.parametrize(("kind", "option"), OPTIONS)
def test_milliseconds_in_place_of_seconds_cause_one_warning(client, name, caplog, kind, option):
    for index, correct in enumerate([30, 3600, "2000s", "2000ms", timedelta(seconds=2000)]):
        use(client, f"{name}-{index}", kind, **{option: correct})
    assert not caplog.text
    for index in "ab":
        use(client, f"{name}-{index}", kind, **{option: 2000})
    assert (
        caplog.text.count(f"{option}=2000 is read as seconds. For milliseconds, write '2000ms'")
        == 1
    )


@pytest.mark.parametrize(("kind", "option"), [each for each in OPTIONS if each[1] != "wait"])
@pytest.mark.parametrize("value", [timedelta(30), "30"], ids=["days", "text"])
def test_days_and_text_without_a_unit_are_rejected(client, name, kind, option, value):
    with pytest.raises(leasehold.InvalidArgument, match=option):
        use(client, name, kind, **{option: value})


def test_seconds_in_a_parameter_of_the_sidecar_cause_a_warning(caplog):
    leasehold.lock("x", atMost="30s", atLeast=5000)
    assert not caplog.text
    leasehold.lock("x", atMost=30)
    assert "atMost=30 is read as milliseconds. For seconds, write '30s'" in caplog.text


def test_the_fake_limits_holds_and_waits_like_one_sidecar(fake):
    semaphore = fake.semaphore("x", 2000)
    claims = [semaphore._resource.new_claim() for _ in range(1000)]
    for claim in claims:
        claim.acquire(0)
    with pytest.raises(leasehold.LeaseholdError) as caught:
        fake.lock("y").acquire()
    assert (caught.value.code, caught.value.status) == ("SERVER_LIMIT", 429)
    claims[0].withdraw()
    fake.lock("y").acquire().release()
