"""The connections for renewals. The shared scenarios test them in a rush."""

import os

import pytest
from support import TIMEOUT, eventually, python

import leasehold
from leasehold import _reserved
from leasehold._process import current_process


@pytest.fixture
def reserved(real, url, name):
    """The connections of a process that has one hold."""
    current_process().reserved.pop(url, None)
    with real.lock(name, hold="1h"):
        eventually(lambda: url in current_process().reserved)
        connections = current_process().reserved[url]
        eventually(lambda: len(connections.pool.idle) == 2)
        yield connections
    eventually(lambda: not connections._maintainer)


def test_idle_connections_are_pinged(reserved, monkeypatch):
    before = {connection: connection.idle_since for connection in reserved.pool.idle.copy()}
    monkeypatch.setattr(_reserved, "PING_INTERVAL", 0.01)
    reserved._maintain()
    eventually(lambda: all(each.idle_since > since for each, since in before.items()))


def test_only_the_release_of_a_renewed_hold_gets_a_connection_and_never_the_last(reserved):
    (hold_id,) = reserved._holds
    assert reserved.for_release("the id of a wait that has failed") is None
    with reserved.using():
        connection = reserved.for_release(hold_id)
        assert connection is not None
        assert reserved.for_release(hold_id) is None
        reserved.pool.put(connection)


def test_a_connection_that_has_failed_is_replaced(reserved):
    with reserved.using():
        leasehold._connections.close(current_process(), reserved.for_renewal(TIMEOUT))
    eventually(lambda: len(reserved.pool.idle) == 2)


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_a_fork_closes_its_copies_of_the_connections(url, name):
    code = f"""
import os, time
with leasehold.Client().lock({name!r}):
    reserved = leasehold._process.current_process().reserved
    while not reserved or len(idle := reserved[{url!r}].pool.idle) < 2:
        time.sleep(0.01)
    connections = list(idle)
    if os.fork() == 0:
        print([each.guard.verify() for each in connections], flush=True)
        os._exit(0)
    os.wait()
    print([each.guard.verify() for each in connections], flush=True)"""
    with python(code, url) as program:
        assert program.stdout.read() == "[False, False]\n[True, True]\n"
