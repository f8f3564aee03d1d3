import asyncio
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from itertools import permutations
from unittest.mock import Mock

import pytest
from support import TIMEOUT, eventually, forever, in_background

import leasehold


@pytest.mark.parametrize("ending", ["lose", "request_release"])
def test_run_campaigns_again_after_a_term_until_the_work_returns_by_itself(fake, ending):
    fences = []

    def work(term):
        fences.append(term.fence)
        term.check()
        if len(fences) == 1:
            getattr(fake, ending)("x")
            assert term.should_stop
            assert term.valid == (ending == "request_release")

    fake.election("x").run(work)
    assert fences == [1, 2]
    assert not fake.election("x").status().held


@pytest.mark.parametrize("ending", ["lose", "request_release"])
def test_run_async_cancels_the_work_and_resigns_only_after_its_cleanup(fake, ending):
    election, valid_in_cleanup = fake.election("x"), []

    async def work(term):
        try:
            election.stop() if valid_in_cleanup else getattr(fake, ending)("x")
            await forever()
        finally:
            await asyncio.sleep(0)
            valid_in_cleanup.append(term.valid)

    asyncio.run(election.run_async(work))
    assert valid_in_cleanup == [ending == "request_release", True]
    assert not election.status().held


def test_stop_ends_a_campaign_and_a_term(client, name):
    leader, follower, terms = client.election(name), client.election(name), []

    def work(term):
        terms.append(term)
        term.should_stop.wait()

    leading = in_background(lambda: leader.run(work))
    eventually(lambda: terms)
    following = in_background(lambda: follower.run(work))
    eventually(lambda: follower._on_stop)
    follower.stop()
    following.result(TIMEOUT)
    assert terms[0].valid
    leader.stop()
    leading.result(TIMEOUT)
    assert [term.valid for term in terms] == [False]


@pytest.fixture(params=["run", "run_async"])
def campaign(request):
    """Runs blocking work in each term of an election."""

    def run_async(election, work):
        async def lead(term):
            work(term)

        asyncio.run(election.run_async(lead))

    return leasehold.Election.run if request.param == "run" else run_async


@pytest.mark.parametrize("lost", ["inner", "x"])
@pytest.mark.parametrize("is_in_group", [False, True])
def test_a_loss_is_logged_once_and_never_ends_a_candidacy(
    fake, campaign, caplog, lost, is_in_group
):
    election, terms = fake.election("x"), []

    def work(term):
        terms.append(term)
        if len(terms) == 2:
            election.stop()
            return
        try:
            with fake.lock("inner"):
                fake.lose(lost)
                leasehold.current().check()
        except leasehold.LockLost as loss:
            raise ExceptionGroup("steps", [loss]) if is_in_group else loss from None

    campaign(election, work)
    assert len(terms) == 2
    assert sum(message.startswith("Lost") for message in caplog.messages) == 1


@pytest.mark.parametrize("ending", ["lose", "request_release"])
def test_an_error_of_the_cleanup_ends_the_candidacy(fake, campaign, ending):
    def work(_):
        getattr(fake, ending)("x")
        raise TimeoutError("the consumer has not stopped")

    with pytest.raises(TimeoutError, match="consumer"):
        campaign(fake.election("x"), work)


def test_the_other_errors_of_a_group_with_a_loss_end_the_candidacy(fake, campaign):
    def work(_):
        raise ExceptionGroup("steps", [leasehold.LockLost("LOST", "", 410), OSError("rollback")])

    with pytest.RaisesGroup(OSError):
        campaign(fake.election("x"), work)


def test_a_loss_in_the_cleanup_does_not_hide_a_cancellation(fake):
    terms = []

    async def work(term):
        terms.append(term)
        assert len(terms) == 1
        asyncio.current_task().cancel()
        try:
            await forever()
        finally:
            fake.lose("x")
            term.check()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(fake.election("x").run_async(work))


def test_a_decorated_job_runs_once_per_tick(fake):
    job = fake.job("x", every="1h", at_most=60)

    @job
    def tick():
        return leasehold.current_run().tick

    @job
    async def tick_async():
        return leasehold.current_run().tick

    first = tick()
    assert (tick(), asyncio.run(tick_async())) == (None, None)
    fake.next_tick("x")
    assert asyncio.run(tick_async()) == first + timedelta(hours=1)


@pytest.mark.parametrize("retries", [0, 1])
def test_a_failed_tick_is_repeated_only_with_retries(client, name, retries):
    job = client.job(name, cron="0 0 1 1 *", at_most=600, retries=retries)
    with pytest.raises(ZeroDivisionError):
        job.try_run(lambda _: 1 / 0)
    result = job.try_run(lambda run: run.try_number)
    assert (result and result.value) == (2 if retries else None)
    assert job.try_run(pytest.fail) is None


def test_work_of_the_wrong_kind_does_not_use_up_the_tick(fake):
    async def work(_):
        pass

    job = fake.job("x", every=60, at_most=60)
    with pytest.raises(TypeError, match="try_run_async"):
        job.try_run(work)
    assert asyncio.run(job.try_run_async(work))


@pytest.mark.parametrize(
    "options",
    [
        {"every": 0.5},
        {"every": 60, "at_least": 60},
        {"every": 60, "time_zone": "UTC"},
        {"every": 60, "retries": 101},
        {"cron": "daily"},
        {"cron": "* * * * *", "at_least": 60},
        {"cron": "0 1,23 * * *", "at_least": "2h"},
        {"cron": "0 0 * * MON,WED", "at_least": "48h"},
        {"cron": "0 0 30 2 *"},
        {"cron": "0 25 * * *"},
    ],
    ids=str,
)
def test_the_fake_rejects_the_schedules_that_the_sidecar_rejects(client, name, options):
    with pytest.raises(leasehold.InvalidArgument):
        client.job(name, at_most=60, **options).try_run(pytest.fail)


@pytest.mark.parametrize(("first", "second"), list(permutations(["lock", "election", "job"], 2)))
def test_a_name_has_only_one_kind(client, name, first, second):
    def use(kind, work):
        if kind == "job":
            client.job(name, every="1h", at_most=600).try_run(work)
        else:
            with getattr(client, kind)(name, wait=TIMEOUT) as held:
                work(held)

    with pytest.raises(leasehold.Conflict):
        use(first, lambda _: use(second, pytest.fail))
    if first != "lock":
        with pytest.raises(leasehold.Conflict):
            use(second, pytest.fail)


def test_the_leader_has_the_name_of_its_pod_and_is_gone_when_its_term_is_overdue(fake, monkeypatch):
    since = datetime(2027, 1, 1, tzinfo=UTC)
    holder = {"process": "web-0_0123abcd", "since": since.isoformat(), "metadata": {"value": "v"}}
    status = {"state": "led", "holders": [holder]}
    monkeypatch.setattr(fake._sidecar, "request", lambda *_: status)
    assert fake.election("x").leader() == leasehold.Leader("web-0", "web-0_0123abcd", since, "v")
    status["state"] = "overdue"
    assert fake.election("x").leader() is None


@pytest.mark.parametrize(
    ("error", "retries", "tries"), [(SystemExit, 1, 7), (SystemExit, 0, 1), (KeyError, 1, 2)]
)
def test_stops_allow_five_more_tries_of_a_job_with_retries(fake, error, retries, tries):
    job, work = fake.job("x", every="1h", at_most=60, retries=retries), Mock(side_effect=error)
    for _ in range(10):
        with suppress(error):
            job.try_run(work)
    assert work.call_count == tries
