"""Locks, leader election and scheduled jobs on Kubernetes Leases, through `leasehold sidecar`.

Example:
    with leasehold.lock("invoices") as held:
        while held.valid and (invoice := next_invoice()):
            send(invoice, fence=held.fence)
"""

from ._client import Client, lock
from ._current import current, current_run
from ._election import Election
from ._errors import (
    Conflict,
    InvalidArgument,
    LeaderReturned,
    LeaseholdError,
    LockLost,
    LockTimeout,
    ReentrantError,
    Unavailable,
)
from ._event import Event
from ._held import Held, Run
from ._job import Job, RunResult
from ._lock import Lock, ReadWriteLock
from ._status import JobStatus, Leader, Metadata, Participant, Status, UnfinishedTick
from ._time import Duration

__all__ = [
    "Client",
    "Conflict",
    "Duration",
    "Election",
    "Event",
    "Held",
    "InvalidArgument",
    "Job",
    "JobStatus",
    "Leader",
    "LeaderReturned",
    "LeaseholdError",
    "Lock",
    "LockLost",
    "LockTimeout",
    "Metadata",
    "Participant",
    "ReadWriteLock",
    "ReentrantError",
    "Run",
    "RunResult",
    "Status",
    "Unavailable",
    "UnfinishedTick",
    "current",
    "current_run",
    "lock",
]
