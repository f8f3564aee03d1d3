"""Leaders whose work returns too early, or ignores the loss of its term."""

import asyncio
import threading
from contextlib import suppress

import pytest
from support import TIMEOUT, eventually, forever, grant, python, scripted_sidecar

import leasehold
from leasehold import _leader


def run(election, work):
    election.run(work)


def run_async(election, work):
    async def lead(term):
        work(term)

    asyncio.run(election.run_async(lead))


def check_in_a_thread(term):
    worker = threading.Thread(target=term.check)
    worker.start()
    worker.join()


@pytest.mark.parametrize("entry", [run, run_async])
@pytest.mark.parametrize("work", [lambda term: term.fence, repr])
def test_a_return_without_a_check_of_the_term_is_an_error(fake, entry, work):
    with pytest.raises(leasehold.LeaderReturned, match="use a lock"):
        entry(fake.election("x"), work)


@pytest.mark.parametrize("entry", [run, run_async])
@pytest.mark.parametrize(
    "work",
    [
        check_in_a_thread,
        lambda term: term.valid,
        lambda term: term.check(),
        lambda term: term.should_stop.wait(0),
        lambda term: bool(term.lost),
        lambda _: leasehold.current().valid,
        leasehold.lock("inner")(lambda _: leasehold.current().valid),
    ],
)
def test_work_that_has_checked_its_term_may_return(fake, entry, work, caplog):
    entry(fake.election("x"), work)
    assert "No longer a candidate of 'x': its work has returned" in caplog.messages
    assert not fake.election("x").status().held


@pytest.mark.parametrize("entry", [run, run_async])
def test_work_that_stops_its_election_may_return(fake, entry):
    election = fake.election("x")
    entry(election, lambda _: election.stop())
    assert not election.status().held


def test_work_that_returns_at_a_cancellation_is_not_blamed(fake, caplog):
    async def work(_):
        asyncio.current_task().cancel()
        with suppress(asyncio.CancelledError):
            await forever()

    asyncio.run(fake.election("x").run_async(work))
    assert not caplog.messages


def test_a_process_keeps_the_term_of_returned_work_until_it_campaigns_again(url, real, name):
    code = f"""
election = leasehold.Client().election({name!r})
try:
    election.run(lambda term: None)
except leasehold.LeaderReturned:
    print("returned", flush=True)
input()
election.run(lambda term: print(term.valid, flush=True))
"""
    with python(code, url) as leader:
        assert leader.stdout.readline() == "returned\n"
        # This wait is longer than the crash delay.
        with pytest.raises(leasehold.LockTimeout):
            real.election(name, wait=5).acquire()
        assert leader.communicate("\n", TIMEOUT)[0] == "True\n"


@pytest.fixture
def losing_url():
    """A sidecar that grants one term, and takes it away when the leader asks for its status."""
    told = threading.Event()

    def respond(method, target):
        if method == "POST":
            return (423, {"code": "TIMEOUT", "message": "led"}) if told.is_set() else (200, grant())
        if target == "/elections/x":
            told.set()
        told.wait(TIMEOUT)
        return 410, {"code": "LOST", "message": "taken"}

    with scripted_sidecar(respond) as url:
        yield url


LEADER = """
import asyncio, contextlib, logging, sys, threading, time
logging.basicConfig(stream=sys.stdout, level=logging.ERROR, format="%(message)s")
leasehold._leader.MAX_STOP_TIMEOUT = {unaware}
leasehold._leader.AWARE_STOP_TIMEOUT = {aware}
election = leasehold.Client().election("x", wait=0, exit_on_stuck_work={exits})

def lose():
    with contextlib.suppress(leasehold.LockLost):
        election.status()

def block(term):
    lose()
    time.sleep(3600)

async def block_loop(term):
    block(term)

async def ignore_cancellation(term):
    lose()
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.sleep(3600)
    await asyncio.sleep(3600)
"""


@pytest.mark.parametrize(
    ("program", "aware"),
    [
        ("election.run(block)", 3600),
        ("with election as term: block(term)", 3600),
        ("asyncio.run(election.run_async(block_loop))", 3600),
        ("election.run(lambda term: term.valid and block(term))", 0.2),
        ("asyncio.run(election.run_async(ignore_cancellation))", 0.2),
    ],
)
def test_work_that_ignores_a_loss_ends_the_process(losing_url, program, aware):
    setup = LEADER.format(unaware=0.1, aware=aware, exits=True)
    with python(
        f"{setup}leasehold._leader.LOG_TIMEOUT = {TIMEOUT}\n{program}", losing_url
    ) as leader:
        assert "so the process exits" in leader.communicate(timeout=TIMEOUT)[0]
        assert leader.returncode == 1


def test_a_blocked_log_handler_does_not_prevent_the_exit(losing_url):
    setup = LEADER.format(unaware=0.1, aware=3600, exits=True)
    program = "logging.root.handlers[0].acquire()\nelection.run(block)"
    with python(setup + program, losing_url) as leader:
        assert leader.wait(TIMEOUT) == 1


def test_without_the_exit_stuck_work_is_logged(losing_url):
    setup = LEADER.format(unaware=0.1, aware=3600, exits=False)
    program = "election.run(lambda _: (lose(), print(input()), election.stop()))"
    with python(setup + program, losing_url) as leader:
        assert "can overlap with the next leader" in leader.stdout.readline()
        assert leader.communicate("alive\n", TIMEOUT)[0] == "alive\n"
        assert leader.returncode == 0


@pytest.fixture
def monitor_waits(monkeypatch):
    """The timeouts for which monitors have waited for their work."""
    timeouts = []

    class Recording(leasehold.Event):
        def wait(self, timeout=None):
            timeouts.append(timeout)
            return len(timeouts) > 1 and super().wait(timeout)

    monkeypatch.setattr(_leader, "Event", Recording)
    return timeouts


@pytest.mark.parametrize("check", [lambda term: term.check(), check_in_a_thread])
def test_work_that_has_checked_its_term_gets_30_seconds(fake, monitor_waits, check):
    election = fake.election("x")

    def work(term):
        check(term)
        fake.lose("x")
        eventually(lambda: len(monitor_waits) == 2)
        election.stop()

    election.run(work)
    assert monitor_waits == [2.4, 27.6]


def test_the_cleanup_of_cancelled_work_gets_30_seconds(fake, monitor_waits, monkeypatch):
    election, starts = fake.election("x"), []
    monkeypatch.setattr(_leader, "start_thread", starts.append)
    # The loss reaches the term as from its renewal thread, which is no check by the work.
    monkeypatch.setattr(_leader.LeaderMonitor, "on_check", lambda _: None)

    async def work(_):
        fake.lose("x")
        try:
            await forever()
        finally:
            threading.Thread(target=starts[0]).start()
            eventually(lambda: len(monitor_waits) == 2)
            election.stop()

    asyncio.run(election.run_async(work))
    assert monitor_waits == [2.4, 27.6]


def test_a_fake_never_ends_the_process(fake, monkeypatch, caplog):
    monkeypatch.setattr(_leader, "MAX_STOP_TIMEOUT", 0)
    monkeypatch.setattr(_leader, "AWARE_STOP_TIMEOUT", 0)
    with pytest.raises(leasehold.LockLost), fake.election("x"):  # noqa: PT012
        fake.lose("x")
        eventually(lambda: "can overlap with the next leader" in caplog.text)
