"""The requests of one acquisition. Locks, elections and job runs share this life cycle."""

import os
import socket
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime

from . import _time
from ._errors import LeaseholdError, LockLost, LockTimeout, Unavailable, unreachable
from ._event import Event
from ._http import OWNER, Json, Transport
from ._log import warn
from ._process import current_process
from ._process_connection import ProcessConnection

# All times are in seconds. The first two grow with the TTL of the sidecar.
RESPONSE_TIMEOUT = 5.0
TRY_TIMEOUT = 30.0
WITHDRAW_TIMEOUT = 1.0
RETRY_DELAY = 0.2
REJECTION_RETRY_DELAY = 1.0


@dataclass(frozen=True)
class Grant:
    """A response that says that the caller holds the claim."""

    fence: int
    valid_until: float
    held_for: float
    release_reason: str | None
    tick: datetime | None
    try_number: int
    owner: ProcessConnection | None
    """The connection at whose end the sidecar releases the hold."""


class Claim:
    """One id at the sidecar: first a waiter, then a holder."""

    def __init__(
        self,
        transport: Transport,
        path: str,
        name: str,
        query: Mapping[str, str],
        *,
        collection: str,
    ) -> None:
        self.transport = transport
        self.name = name
        self.id = os.urandom(16).hex()
        self.key = (transport.url, path)
        self.process = current_process()
        self.cancelled = Event()
        self.is_persistent = False
        """Set by `Election.run`, whose end nobody may notice in the background."""
        self.stopped: Event | None = None
        """For a term: the event that `Election.stop` sets."""
        self._path = path
        self.query = query
        self._is_job = collection == "jobs"
        self.is_election = collection == "elections"

    def acquire(self, wait: float) -> Grant:
        """Waits for a valid grant. After a lost response, the same id gets the same grant."""
        deadline = _time.now() + wait
        failures = 0
        outage = None
        reported_status = None
        while not self.cancelled:
            remaining = max(0, deadline - _time.now())
            step = min(remaining, _time.MAX_SECONDS)
            query = {"id": self.id, **self.query}
            if not self._is_job:
                query["wait"] = _time.encode(step)
            ttl = self.transport.prepare(query) if self.process.is_current else 0
            if self.cancelled:
                break
            timeout = step + max(RESPONSE_TIMEOUT, ttl / 3)
            if self.is_election:
                # After the wait, the sidecar still finds out who leads.
                timeout += RESPONSE_TIMEOUT
            if not wait:
                # The sidecar may have to watch a dead holder for up to two TTLs. A repeated try
                # gets the time that the first one has left.
                limit = max(TRY_TIMEOUT, 2 * ttl + RESPONSE_TIMEOUT) + self._lock_delay()
                timeout = max(timeout, deadline + limit - _time.now())
            try:
                grant = self._request_grant("POST", self._path, query, timeout)
            except LockTimeout:
                if step == remaining:
                    raise
            except Unavailable as error:
                failures += 1
                if error.code != "UNREACHABLE":
                    outage = error
                elif not isinstance(error.__cause__, socket.timeout):
                    outage = None
                # Even a try is repeated once, because only its response may have been lost.
                if (failures > 1 or outage) and _time.now() >= deadline:
                    # A sidecar that has reported an outage is slow because of it.
                    if outage is None or outage is error:
                        raise
                    raise outage from error
                if failures == 3:
                    warn("Retrying to acquire %r: %s", self.name, error)
                self.cancelled.wait(RETRY_DELAY if failures > 1 else 0)
            except LeaseholdError as error:
                if not self._is_transient(error) or _time.now() >= deadline:
                    raise
                if error.status != reported_status:
                    warn("Retrying to acquire %r: %s", self.name, error)
                reported_status = error.status
                self.cancelled.wait(min(REJECTION_RETRY_DELAY, deadline - _time.now()))
            else:
                # If the process was paused meanwhile, the next request renews the grant or fails.
                if _time.now() < grant.valid_until:
                    return grant
                self.cancelled.wait(RETRY_DELAY)
        raise LockLost("ABORTED", f"the wait for {self.name!r} was cancelled", 410)

    def renew(self, timeout: float) -> Grant:
        return self._request_grant("PUT", f"{self._path}/{self.id}", {}, timeout)

    def poll(self, wait: float, timeout: float) -> Grant:
        """Returns after `wait`, or earlier if somebody requests a release."""
        query = {"wait": _time.encode(wait)}
        return self._request_grant("GET", f"{self._path}/{self.id}", query, timeout)

    def release(self, outcome: str, failure: str | None, timeout: float) -> None:
        """Retries until `timeout`. If that fails, the claim expires because nobody renews it."""
        query = {"outcome": "failed", "error": failure} if self._is_job and failure else {}
        deadline = _time.now() + timeout
        while self.process.is_current:
            try:
                self.transport.request("DELETE", f"{self._path}/{self.id}", query, timeout, outcome)
            except LeaseholdError as error:
                timeout = deadline - _time.now() - RETRY_DELAY
                if not isinstance(error, Unavailable) or timeout <= 0:
                    warn("Could not release %r, so it will expire: %s", self.name, error)
                    return
                Event().wait(RETRY_DELAY)
            else:
                return

    def withdraw(self) -> None:
        """Ends the wait, and releases a grant that the caller has not received."""
        self.cancelled.set()
        query = {"outcome": "failed", "error": "not started"} if self._is_job else {}
        if self.process.is_current:
            with suppress(LeaseholdError):
                self.transport.request("DELETE", f"{self._path}/{self.id}", query, WITHDRAW_TIMEOUT)

    def log_loss(self, loss: LockLost) -> None:
        kind = "leadership of" if self.is_election else "run of" if self._is_job else "lock"
        warn("Lost the %s %r: %s", kind, self.name, loss)

    def _is_transient(self, error: LeaseholdError) -> bool:
        if error.status == 429:
            return self.is_election
        return self.is_persistent and (error.status in (403, 421) or error.status >= 500)

    def _lock_delay(self) -> float:
        return _time.seconds(self.query.get("lockDelay", 0), "lock_delay")

    def _request_grant(
        self, method: str, path: str, query: Mapping[str, str], timeout: float
    ) -> Grant:
        # Greenlets, unlike threads, continue in a forked child.
        if not self.process.is_current:
            raise forked(self.name)
        sent = _time.now()
        body = self.transport.request(method, path, query, timeout)
        if not {"fence", "waited", "heldFor"} <= body.keys():
            raise unreachable(self.transport.url, "the response is not a grant")
        return _parse_grant(body, sent)


def forked(name: str) -> LockLost:
    return LockLost("LOST", f"{name!r} belongs to the parent process, not to its fork", 410)


def _parse_grant(body: Json, sent: float) -> Grant:
    tick = body.get("tick")
    return Grant(
        fence=int(body["fence"]),
        valid_until=sent + body["waited"] + body["heldFor"],
        held_for=body["heldFor"],
        release_reason=body.get("releaseRequested"),
        tick=datetime.fromisoformat(tick) if tick else None,
        try_number=body.get("tryNumber", 1),
        owner=body.get(OWNER),
    )
