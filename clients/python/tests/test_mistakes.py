"""Likely mistakes cause an error, or one warning if they can lose no update."""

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
def test_only_an_unfinished_future_as_a_result_is_an_error(fake, kind):
    def scope(name):
        return fake.lock(name) if kind == "lock" else fake.job(name, every=60, at_most=60)

    future = Future()
    with pytest.raises(TypeError, match="unfinished Future"):
        scope("a")(lambda: future)()
    assert not scope("a").status().held
    future.set_result(None)
    assert scope("b")(lambda: future)() is future


def test_an_unfinished_task_as_a_result_is_an_error(fake):
    @fake.lock("x")
    async def start():
        return asyncio.ensure_future(asyncio.Event().wait())

    with pytest.raises(TypeError, match="unfinished Task"):
        asyncio.run(start())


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
    # The unit, and the blocking wait.
    assert len(records) == 2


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
