"""Usage: programs.py threads|gevent FUNCTION LOCK. Each function fails by an assertion."""

import sys

if sys.argv[1] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import atexit
import gc
import multiprocessing
import os
import signal
import socket
import time
import traceback
from concurrent.futures import ProcessPoolExecutor

if sys.argv[2] == "fork_without_hooks":
    # As in a server that forks from C. A bare fork() would deadlock the interpreter
    # of the child whenever another thread was waiting for the GIL.
    os.register_at_fork = lambda **_: None

from support import TIMEOUT, WatchedLock, eventually, in_background

import leasehold
from leasehold import _held, _time

client = leasehold.Client()
lock = client.lock(sys.argv[3], wait=TIMEOUT)
watched = WatchedLock(lock)


def in_child(function):
    pid = os.fork()
    if pid == 0:
        try:
            function()
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    assert os.waitpid(pid, 0)[1] == 0


def raised_by(function):
    try:
        function()
    except Exception as error:
        return error
    raise AssertionError("nothing was raised")


def assert_renewed(held):
    """Moves the clock to the time of the renewal, and waits for that."""
    now, renew_at = _time.now, held._renew_at
    skipped = renew_at - now()
    _time.now = lambda: now() + skipped
    lock.request_release("ends the long poll")
    eventually(lambda: held._renew_at > renew_at)
    assert held.valid


def fork_inside_a_lock():
    def child():
        assert not held.valid
        assert held.lost.wait(0)
        assert "parent process" in str(raised_by(held.release))
        assert lock.try_acquire() is None

    with lock as held:
        # The renewal is now in its long poll, on a connection that the child inherits.
        eventually(
            lambda: (
                held._claim.process.connections
                and not any(held._claim.process.idle_connections.values())
            )
        )
        in_child(child)
        assert lock.status().held
        assert_renewed(held)


def fork_without_hooks():
    fork_inside_a_lock()


def fork_after_a_lock():
    def child():
        with lock as held:
            assert_renewed(held)

    lock.acquire().release()
    in_child(child)
    lock.acquire().release()


def fork_while_waiting():
    """The parent gets the grant, although its child has the socket, and perhaps the greenlet."""

    def child():
        if sys.argv[1] == "gevent":
            assert isinstance(waiter.exception(TIMEOUT), leasehold.LockLost)

    with lock:
        waiter = in_background(watched.acquire)
        eventually(watched.has_waiter)
        in_child(child)
        assert watched.has_waiter()
    waiter.result(TIMEOUT).release()


def reuse_descriptors(unread=b"unread"):
    """Replaces all descriptors by a socket of the program. Returns a check that it is untouched."""
    own, peer = socket.socketpair()
    peer.sendall(unread)
    numbers = [fd for fd in range(3, 32) if fd not in (own.fileno(), peer.fileno())]
    # Free numbers come first, so that a thread that reconnects meanwhile gets none of them.
    for fd in reversed(numbers):
        os.dup2(own.fileno(), fd)

    def assert_untouched():
        gc.collect()
        assert all(os.path.sameopenfile(fd, own.fileno()) for fd in numbers)
        assert os.get_blocking(own.fileno())
        assert isinstance(raised_by(lambda: peer.recv(1, socket.MSG_DONTWAIT)), BlockingIOError)
        assert not unread or own.recv(100, socket.MSG_PEEK | socket.MSG_DONTWAIT) == unread

    return assert_untouched


def a_thread_awaits_a_response():
    """False while any thread runs or pings, because it would race with `reuse_descriptors`."""
    frames = sys._current_frames().values()
    stacks = [[frame.f_code.co_name for frame, _ in traceback.walk_stack(top)] for top in frames]
    is_pinging = any("_warm" in stack for stack in stacks)
    busy = {stack[0] for stack in stacks} - {"wait", "a_thread_awaits_a_response"}
    return not is_pinging and busy == {"await_response"}


def closing_descriptors_ends_a_hold():
    _held.call_later = lambda *_: None  # `valid` must not depend on the renewal thread.
    held = lock.acquire()
    os.closerange(3, 1024)
    assert not held.valid
    assert "closed the descriptor" in str(raised_by(held.release))
    lock.acquire().release()


def closing_descriptors_between_holds():
    lock.acquire().release()
    os.closerange(3, 1024)
    lock.acquire().release()
    assert_untouched = reuse_descriptors()
    lock.acquire().release()
    assert_untouched()


def closing_descriptors_during_a_poll():
    with client.lock(lock.name, hold=600) as held:
        eventually(a_thread_awaits_a_response)
        assert_untouched = reuse_descriptors()
        assert_renewed(held)
    assert_untouched()


def closing_descriptors_during_a_wait():
    _held.call_later = lambda *_: None  # Only the waiter may await a response.
    patient = client.lock(lock.name, hold=600, wait=None)
    held = patient.acquire()
    waiter = in_background(patient.acquire)
    eventually(a_thread_awaits_a_response)
    assert_untouched = reuse_descriptors(unread=b"")
    held.release()
    waiter.result(TIMEOUT).release()
    assert_untouched()


def closing_descriptors_before_a_fork():
    lock.acquire().release()
    in_child(reuse_descriptors())


def closing_descriptors_before_the_exit():
    lock.acquire().release()
    assert_untouched = reuse_descriptors()
    atexit._run_exitfuncs()
    assert_untouched()


def fence_of(sent_lock, wait):
    with sent_lock.acquire(wait) as held:
        return held.fence


def process_pools():
    for method in ("fork", "spawn"):
        with ProcessPoolExecutor(2, multiprocessing.get_context(method)) as pool:
            with lock:
                error = pool.submit(fence_of, lock, 0).exception()
                assert isinstance(error, leasehold.LockTimeout), error
            assert len(set(pool.map(fence_of, [lock] * 4, [TIMEOUT] * 4))) == 4


def greenlets_exclude_each_other():
    import gevent

    inside = []

    def work():
        with lock as held:
            inside.append(held)
            time.sleep(0)
            assert inside == [held]
            inside.pop()

    gevent.joinall([gevent.spawn(work) for _ in range(8)], raise_error=True)


def patch_after_first_use():
    """A pooled connection from before the patch would block the hub while it waits."""
    import gevent.monkey

    lock.status()
    gevent.monkey.patch_all()
    held = lock.acquire()
    waiter = gevent.spawn(watched.acquire)
    eventually(lambda: waiter.ready() or watched.has_waiter())
    held.release()
    waiter.get().release()


def gevent_timeout():
    import gevent

    error = TimeoutError("the user's deadline")

    def wait():
        with gevent.Timeout(0.05, error):
            watched.acquire()

    with lock:
        assert gevent.spawn(raised_by, wait).get() is error
        eventually(lambda: not watched.has_waiter())


def gevent_thread_pool():
    import gevent

    for _ in range(2):
        fence_of(lock, TIMEOUT)
        gevent.get_hub().threadpool.apply(fence_of, (lock, TIMEOUT))


def stop_from_a_signal_handler():
    follower = client.election(lock.name)
    signal.signal(signal.SIGALRM, lambda *_: follower.stop())
    leader = in_background(client.election(lock.name).acquire).result(TIMEOUT)
    signal.setitimer(signal.ITIMER_REAL, 0.05)
    follower.run(lambda _: sys.exit("two leaders"))
    leader.release()


if __name__ == "__main__":
    globals()[sys.argv[2]]()
