"""What the client reports at a release. From that, the sidecar decides when the hold passes on."""

import asyncio
from contextlib import suppress

import pytest
from support import forever

import leasehold


@pytest.fixture
def outcomes(fake, monkeypatch):
    """The outcome of each released name."""
    reported, send = {}, fake._sidecar.request

    def request(method, path, query, timeout, outcome=""):
        if outcome:
            reported[path.split("/")[2]] = outcome
        return send(method, path, query, timeout, outcome)

    monkeypatch.setattr(fake._sidecar, "request", request)
    return reported


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (None, "done"),
        (TimeoutError, "failed"),
        (asyncio.CancelledError, "failed"),
        (SystemExit, "interrupted"),
        (KeyboardInterrupt, "interrupted"),
    ],
)
def test_a_lock_a_term_and_a_run_report_how_their_work_ended(fake, outcomes, error, outcome):
    def work(_):
        if error:
            raise error

    with suppress(error or ()), fake.election("term"), fake.lock("lock"):
        fake.job("run", every=60, at_most=60).try_run(work)
    assert outcomes == {"term": outcome, "lock": outcome, "run": outcome}


def test_a_generator_that_is_closed_is_done(fake, outcomes):
    @fake.lock("x")
    def rows():
        yield 1

    generator = rows()
    next(generator)
    generator.close()
    assert outcomes == {"x": "done"}


@pytest.mark.parametrize(
    ("ending", "of_term"),
    [("lose", "interrupted"), ("request_release", "failed"), ("stop", "failed")],
)
def test_a_lock_is_interrupted_if_its_leader_is_told_to_stop(fake, outcomes, ending, of_term):
    election = fake.election("term")

    async def work(_):
        try:
            async with fake.lock("lock"):
                election.stop() if ending == "stop" else getattr(fake, ending)("term")
                await forever()
        finally:
            election.stop()

    asyncio.run(election.run_async(work))
    assert outcomes == {"term": of_term, "lock": "interrupted"}


def test_a_request_for_an_enclosing_lock_does_not_make_an_error_an_interruption(fake, outcomes):
    with suppress(ValueError), fake.lock("outer"), fake.lock("inner"):
        fake.request_release("outer")
        raise ValueError
    assert outcomes == {"outer": "failed", "inner": "failed"}


def test_a_leader_that_returns_without_a_check_has_abandoned_its_term(fake, outcomes):
    with pytest.raises(leasehold.LeaderReturned):
        fake.election("x").run(lambda _: None)
    assert outcomes == {"x": "abandoned"}
