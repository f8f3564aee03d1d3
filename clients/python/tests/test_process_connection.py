"""Only the end of the process may close its connection, because that releases its holds."""

import os
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import TIMEOUT, Peer, grant, python, scripted_sidecar

import leasehold

HOLDER = """
import atexit, contextvars, gc, os, subprocess, sys, threading, leasehold
def pause(*_, write=os.write, read=os.read):
    write(1, b"working\\n")
    read(0, 1)
def acquire():
    return contextvars.Context().run(leasehold.Client().lock("x").acquire)
CHILD = [sys.executable, "-c", "import os; os.write(1, b'working\\\\n'); os.read(0, 1)"]
"""
GEVENT = "from gevent import monkey; monkey.patch_all()"
STILL_WORKING = {
    "garbage collection": """
acquire().release()
vars(leasehold._process.current_process()).update(process_connections={}, registered=[])
gc.collect(); pause()""",
    "closing all sockets": """
acquire(); import socket
[each.close() for each in gc.get_objects() if isinstance(each, socket.socket)]; pause()""",
    "the end of the main thread": """
acquire(); threading.Thread(target=lambda: (threading.main_thread().join(), pause())).start()""",
    "exit handlers": "acquire(); atexit._run_exitfuncs(); pause()",
    "interpreter shutdown": "acquire(); sys.last = type('Last', (), {'__del__': pause})()",
    "the exit of a fork": "acquire(); os.fork() or sys.exit(); os.wait(); pause()",
    "exec": "acquire(); os.execv(sys.executable, CHILD)",
    "redirecting stderr": "os.close(2); acquire(); os.dup2(1, 2); pause()",
}


@pytest.fixture
def peer():
    peer = Peer()
    with scripted_sidecar(lambda m, _: None if m == "GET" else (200, grant()), peer) as peer.url:
        yield peer


def assert_open(connection):
    connection.setblocking(False)
    with pytest.raises(BlockingIOError):
        connection.recv(1)


def assert_closed_without_reset(connection):
    connection.settimeout(TIMEOUT)
    assert connection.recv(1) == b""


def use(peer, **options):
    leasehold.Client(peer.url).lock("x", **options).acquire().release()


@pytest.mark.parametrize(
    ("event", "patch"), [*((each, "") for each in STILL_WORKING), ("garbage collection", GEVENT)]
)
def test_the_connection_stays_open_until_the_process_ends(peer, event, patch):
    with python(patch + HOLDER + STILL_WORKING[event], peer.url) as holder:
        assert holder.stdout.readline() == "working\n"
        connection = peer.connections[peer.named[0]]
        assert_open(connection)
        holder.kill()
        assert_closed_without_reset(connection)


@pytest.mark.parametrize(
    "start",
    [
        "acquire(); os.fork() or (acquire(), gc.collect(), pause())",
        "subprocess.Popen(CHILD, pass_fds=acquire().fds)",
    ],
)
def test_a_child_keeps_the_connection_open_and_a_fork_registers_its_own(peer, start):
    with python(f"{HOLDER}{start}; os._exit(0)", peer.url) as holder:
        assert holder.stdout.readline() == "working\n"
        holder.wait(TIMEOUT)
        assert peer.named == list(peer.connections)
        connection = peer.connections[peer.named[0]]
        assert_open(connection)
        holder.stdin.close()
        assert_closed_without_reset(connection)


@pytest.mark.parametrize(
    "setup",
    ["", GEVENT, "acquire()._owner.unknown = True"],
    ids=["threads", "gevent", "restarted sidecar"],
)
def test_a_hold_names_no_process_while_a_fork_lacks_the_connection(peer, setup):
    code = f"""{HOLDER}{setup}
import logging; logging.basicConfig(stream=sys.stdout)
os.fork() or (os.read(0, 1), os._exit(0))
leasehold.Client().lock("x", hold=30).acquire(); print("silent")
acquire(); acquire(); print("done", flush=True)"""
    with python(code, peer.url) as holder:
        assert holder.stdout.readline() == "silent\n"
        assert "Set hold=" in holder.stdout.readline()
        assert holder.stdout.readline() == "done\n"
        assert peer.named[-2:] == [None, None]


def test_holds_name_the_process_again_when_only_later_forks_remain(peer):
    code = f"""{HOLDER}
early = os.fork() or os._exit(7)
acquire()
assert os.WEXITSTATUS(os.waitpid(early, 0)[1]) == 7
acquire()
os.fork() or (os.read(0, 1), os._exit(0))
acquire()"""
    with python(code, peer.url) as holder:
        assert holder.wait(TIMEOUT) == 0
        assert peer.named == [None, *peer.connections, *peer.connections]


def test_all_threads_and_clients_share_one_connection(peer):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(use, [peer] * 8))
    assert peer.named == list(peer.connections) * 8


def test_an_explicit_hold_names_no_process(peer):
    use(peer, hold=30)
    assert not peer.connections
    use(peer)
    use(peer, hold=30)
    leasehold.Client(peer.url).election("x", hold=30).acquire().release()
    assert peer.named == [None, *peer.connections, None, None]


@pytest.mark.parametrize(("status", "attempts"), [(404, 1), (503, 2)])
def test_locks_work_without_a_registration_which_is_repeated_later(peer, suspend, status, attempts):
    peer.status = status
    use(peer)
    use(peer)
    assert len(peer.connections) == attempts
    peer.status = 200
    suspend(61)
    use(peer)
    assert peer.named == [None, None, list(peer.connections)[attempts]]


@pytest.mark.parametrize("sign", ["header", "closed"])
def test_registers_again_after_a_restart_of_the_sidecar(peer, sign):
    use(peer)
    (old,) = peer.named
    if sign == "header":
        peer.headers["Leasehold-Process-Unknown"] = old
        use(peer)
    else:
        peer.connections[old].shutdown(socket.SHUT_WR)
    use(peer)
    assert list(peer.connections) == [old, peer.named[-1]]


def test_a_descriptor_that_the_program_has_reused_is_left_alone(peer):
    with leasehold.Client(peer.url).lock("x") as held:
        fd = held.fds[-1]
    os.dup2(sys.__stderr__.fileno(), fd)
    use(peer)
    assert fd not in held.fds
    assert peer.named == list(peer.connections)
    os.close(fd)


@pytest.mark.parametrize("patch", ["", GEVENT], ids=["threads", "gevent"])
def test_the_sidecar_accepts_the_connection_and_frees_the_lock_after_a_kill(url, real, name, patch):
    code = f"{patch}{HOLDER}print(len(leasehold.lock('{name}').acquire().fds), flush=True); pause()"
    with python(code, url) as holder:
        assert holder.stdout.readline() == "1\n"
        assert real.lock(name).try_acquire() is None
    real.lock(name, wait=TIMEOUT).acquire().release()
