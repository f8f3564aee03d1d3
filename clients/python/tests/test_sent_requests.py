"""Carries out the remedies for a request that takes effect after its sender was killed."""

import socket
import time

from support import TIMEOUT, python

PAYER = """
import socket
with leasehold.Client().lock({name!r}, wait=None, **{options!r}) as held:
    bank = socket.create_connection({address!r})
    bank.sendall(b"%d\\n" % held.fence)
    bank.recv(1)
"""


def kill_during_a_request(url: str, name: str, **options: float) -> tuple[int, float]:
    """Returns the token of a request that the holder has sent, and when the request arrived."""
    with socket.create_server(("127.0.0.1", 0)) as bank:
        bank.settimeout(TIMEOUT)
        code = PAYER.format(name=name, options=options, address=bank.getsockname())
        with python(code, url) as payer, bank.accept()[0] as peer, peer.makefile() as request:
            received = int(request.readline()), time.monotonic()
            payer.kill()
            payer.wait(TIMEOUT)
    return received


def test_the_late_request_has_a_lower_token_than_the_next_holder(url, real, name):
    late_token, _ = kill_during_a_request(url, name)
    with real.lock(name, wait=TIMEOUT) as held:
        assert late_token < held.fence


def test_a_lock_delay_keeps_the_next_holder_out_until_the_request_has_ended(url, real, name):
    crash_delay, request_seconds = 3, 4
    _, arrived = kill_during_a_request(url, name, lock_delay=request_seconds + 1 - crash_delay)
    with real.lock(name, wait=TIMEOUT):
        assert time.monotonic() > arrived + request_seconds
