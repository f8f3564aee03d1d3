import asyncio
import errno
import signal
import socket
import sys
import threading

import pytest
from support import TIMEOUT, Peer, eventually, grant, scripted_sidecar

import leasehold
from leasehold import _claim, _resource, _time


@pytest.mark.parametrize(
    "error",
    [
        TimeoutError(),
        TimeoutError(errno.ETIMEDOUT, "the user's deadline"),
        TimeoutError("timed out"),
        ConnectionResetError(errno.ECONNRESET, "the user's error"),
        ValueError(),
        LookupError(),
        KeyboardInterrupt(),
    ],
    ids=repr,
)
@pytest.mark.parametrize("interrupted", ["POST", "DELETE"])
def test_an_exception_from_a_signal_handler_reaches_the_caller(error, interrupted):
    methods, handled = [], threading.Event()

    def handler(*_):
        handled.set()
        raise error

    def respond(method, _):
        methods.append(method)
        if method == interrupted:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
            handled.wait(TIMEOUT)
        return None if method == "GET" else (200, grant())

    signal.signal(signal.SIGUSR1, handler)
    with scripted_sidecar(respond) as url, pytest.raises(type(error)) as caught:
        leasehold.Client(url).lock("x").acquire().release()
    assert caught.value is error
    eventually(lambda: [method for method in methods if method != "GET"] == ["POST", "DELETE"])


def test_a_signal_that_does_not_interrupt_the_system_call_still_ends_the_wait():
    handled, in_time = threading.Event(), []

    def handler(*_):
        handled.set()
        raise SystemExit

    def is_blocked():
        frame = sys._current_frames()[threading.main_thread().ident]
        return frame.f_code.co_name in ("await_response", "readinto")

    def respond(method, _):
        if method == "POST":
            eventually(is_blocked)
            signal.pthread_kill(threading.get_ident(), signal.SIGUSR1)
            in_time.append(handled.wait(TIMEOUT))
        return 200, grant()

    signal.signal(signal.SIGUSR1, handler)
    with scripted_sidecar(respond) as url, pytest.raises(SystemExit):
        leasehold.Client(url).lock("x", wait=None).acquire()
    eventually(lambda: in_time)
    assert in_time == [True]


def test_a_sidecar_that_never_responds_is_unavailable(monkeypatch):
    monkeypatch.setattr(_resource, "TRY_TIMEOUT", 0.01)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        client = leasehold.Client(f"http://127.0.0.1:{silent.getsockname()[1]}")
        with pytest.raises(leasehold.Unavailable, match=r"timed out.*API server") as caught:
            client.lock("x").status()
    assert "Start" not in caught.value.message


def test_the_error_without_a_sidecar_says_what_to_do():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{reserved.getsockname()[1]}"
        with pytest.raises(leasehold.Unavailable, match=f"{url}.*Start `leasehold sidecar`"):
            leasehold.Client(url).lock("x").try_acquire()


@pytest.mark.parametrize("response", [(200, "hello"), (200, {"name": "x"}), (404, {})])
def test_a_response_of_another_server_is_no_grant(response):
    with scripted_sidecar(lambda *_: response) as url, pytest.raises(leasehold.Unavailable):
        leasehold.Client(url).lock("x").try_acquire()


def test_a_grant_that_expired_during_a_pause_is_not_returned(suspend):
    responses = [(200, grant()), (410, {"code": "EXPIRED", "message": "not renewed"})]

    def respond(method, _):
        suspend(601)
        return responses.pop(0) if method == "POST" else (200, {"name": "x"})

    with scripted_sidecar(respond) as url, pytest.raises(leasehold.LockLost, match="not renewed"):
        leasehold.Client(url).lock("x").acquire()


def test_a_late_response_does_not_revive_an_expired_hold(suspend):
    acquired = threading.Event()

    def respond(method, _):
        if method == "GET":
            acquired.wait(TIMEOUT)
            suspend(601)
            return 200, grant(heldFor=10_000, releaseRequested="wakes the test")
        return 200, grant()

    with scripted_sidecar(respond) as url:
        held = leasehold.Client(url).lock("x").acquire()
        acquired.set()
        # Reading the public events would end the hold by itself.
        eventually(lambda: held.should_stop._is_set)
        assert not held.valid


def test_a_try_that_is_repeated_can_still_wait_out_a_dead_holder(fake, monkeypatch):
    timeouts = []

    def request(method, path, query, timeout):
        timeouts.append(timeout)
        if len(timeouts) == 1:
            raise leasehold.Unavailable("UNREACHABLE", "the response was lost", 503)
        raise leasehold.LockTimeout("TIMEOUT", "taken", 423)

    monkeypatch.setattr(_time, "now", lambda: 100.0)
    monkeypatch.setattr(fake._sidecar, "request", request)
    assert fake.lock("x", lock_delay=10).try_acquire() is None
    assert timeouts == [40, 40]


@pytest.mark.parametrize("wait", [0, 30])
def test_an_outage_that_the_sidecar_reports_is_not_blamed_on_it(fake, monkeypatch, suspend, wait):
    errors = [leasehold.Unavailable("API_UNREACHABLE", "the API server is down", 503)]

    def request(method, path, query, timeout):
        if errors:
            raise errors.pop()
        assert wait or method == "DELETE"
        suspend(timeout)
        raise leasehold.Unavailable("UNREACHABLE", "no sidecar responds", 503) from TimeoutError()

    monkeypatch.setattr(fake._sidecar, "request", request)
    with pytest.raises(leasehold.Unavailable, match="API server"):
        fake.lock("x", wait=wait).acquire()


def test_the_url_keeps_its_prefix_and_only_locks_go_to_its_server():
    paths = []

    def respond(method, target):
        paths.append(target.partition("?")[0])
        return 423, {"code": "TIMEOUT", "message": "taken"}

    with scripted_sidecar(respond) as url:
        client = leasehold.Client(f"{url}/pods/uid/servers/fast/")
        client.lock("a/b").try_acquire()
        client.lock("a", server="other").try_acquire()
        client.job("a", every=1, at_most=1).try_run(print)
    assert paths == [
        "/pods/uid/servers/fast/locks/a%2Fb",
        "/pods/uid/servers/other/locks/a",
        "/pods/uid/jobs/a",
    ]


@pytest.mark.parametrize(
    "url", ["https://localhost", "localhost:1", "http://", "http://localhost:x", "http://a b"]
)
def test_a_bad_url_is_rejected(url):
    with pytest.raises(ValueError, match="url"):
        leasehold.Client(url)


@pytest.mark.parametrize("hold", [None, 30])
def test_the_timeout_of_the_first_try_follows_the_ttl(monkeypatch, hold):
    peer, timeouts = Peer(), []
    peer.headers["Leasehold-Ttl"] = "60"

    def request(method, path, query, timeout):
        timeouts.append(timeout)
        raise leasehold.LockTimeout("TIMEOUT", "taken", 423)

    monkeypatch.setattr(_time, "now", lambda: 100.0)
    with scripted_sidecar(pytest.fail, peer) as url:
        client = leasehold.Client(url)
        monkeypatch.setattr(client._transport, "request", request)
        client.lock("x", hold=hold).try_acquire()
        client.job("x", every=5, at_most=5, hold=hold).try_run(pytest.fail)
    assert timeouts == [125, 125]


@pytest.mark.parametrize("status", [403, 421, 429, 500])
def test_a_candidate_logs_a_rejection_and_retries_until_its_wait_ends(monkeypatch, caplog, status):
    monkeypatch.setattr(_claim, "REJECTION_RETRY_DELAY", 0)
    rejections, terms = [(status, {"code": "ANY", "message": "not now"})] * 3, []

    def respond(method, _):
        return rejections.pop() if method == "POST" and rejections else (200, grant())

    with scripted_sidecar(respond) as url:
        with pytest.raises(leasehold.LeaseholdError, match="not now"):
            leasehold.Client(url).election("x", wait=0).acquire()
        leasehold.Client(url).election("x").run(lambda term: terms.append(term.valid))
    assert len(terms) == 1
    assert caplog.text.count("not now") == 1


@pytest.mark.parametrize("status", [403, 421, 500])
def test_a_campaign_for_one_term_retries_only_an_overload(monkeypatch, status):
    monkeypatch.setattr(_claim, "REJECTION_RETRY_DELAY", 0)
    statuses = [429, status] * 3

    def respond(method, _):
        if method == "POST" and statuses:
            return statuses.pop(0), {"code": "ANY", "message": "not now"}
        return 200, grant()

    with scripted_sidecar(respond) as url:
        election = leasehold.Client(url).election("x")
        for campaign in (election.acquire, lambda: asyncio.run(election.acquire_async())):
            with pytest.raises(leasehold.LeaseholdError) as caught:
                campaign()
            assert caught.value.status == status
        asyncio.run(election.run_async(lambda term: term.should_stop.wait_async(0)))
    assert not statuses


@pytest.mark.parametrize(("held_for", "cause"), [(600, "was paused"), (100, "at the API server")])
def test_an_expiry_tells_a_pause_from_a_sidecar_that_cannot_renew(suspend, held_for, cause):
    def respond(method, _):
        return 200, grant() if method == "POST" else grant(heldFor=held_for, releaseRequested="")

    with scripted_sidecar(respond) as url:
        held = leasehold.Client(url).lock("x").acquire()
        assert held.release_requested.wait(TIMEOUT)
        suspend(601)
        with pytest.raises(leasehold.LockLost, match=cause):
            held.release()


@pytest.mark.parametrize(("held_for", "cause"), [(600, "no leasehold"), (100, "at the API server")])
def test_a_failed_last_request_does_not_hide_why_a_hold_expired(suspend, held_for, cause):
    responses = [(200, grant(heldFor=held_for)), (200, grant())]
    with scripted_sidecar(lambda *_: responses.pop() if responses else None) as url:
        held = leasehold.Client(url).lock("x").acquire()
        eventually(lambda: held._last_error)
        suspend(601)
        with pytest.raises(leasehold.LockLost, match=cause):
            held.check()
