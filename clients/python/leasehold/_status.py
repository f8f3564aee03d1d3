"""Who holds something, and who waits for it."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from ._http import Json

Metadata = Mapping[str, str | float | bool]


@dataclass(frozen=True)
class Participant:
    """A holder or a waiter. None means that the value is unknown or does not apply."""

    process: str | None
    pod: str | None
    since: datetime | None
    mode: str | None
    """`exclusive`, `shared` or `permit`."""
    fence: int | None
    """Often unknown. A holder gets its own token from `Held.fence`."""
    metadata: Metadata


@dataclass(frozen=True)
class Status:
    """A snapshot for display. It can be outdated at once, so it never replaces a lock."""

    name: str
    held: bool
    state: str
    """As in `leasehold ls`, such as `held` or `free`."""
    holding: int
    waiting: int
    holders: tuple[Participant, ...]
    """The holders, the leader, or the process that runs the job."""
    queue: tuple[Participant, ...]
    """The first 100 waiters, in the order of their grants."""
    permits: int | None
    """The limit of a semaphore that is in use."""


@dataclass(frozen=True)
class Leader:
    """The leader of an election."""

    name: str
    """The name of its Pod or host. For a candidate of another library, this is its identity."""
    identity: str
    """What the Lease stores. Unlike the name, it changes when the leader's sidecar restarts."""
    since: datetime | None
    value: str | None
    """What a leader in Node has published, such as its address."""


@dataclass(frozen=True)
class UnfinishedTick:
    """A tick of a job that was missed, or whose latest run is incomplete."""

    tick: datetime
    outcome: Literal["missed", "failed", "timed-out", "stopped", "lost"]


@dataclass(frozen=True)
class JobStatus(Status):
    """The status of a job. The fake lists no unfinished ticks."""

    unfinished_ticks: tuple[UnfinishedTick, ...]
    """Up to 32 ticks of the last 35 days, the latest first."""
    forgotten_ticks: int
    """At least this many ticks have left that list without a success."""


def parse_job_status(body: Json) -> JobStatus:
    return JobStatus(
        **vars(parse_status(body)),
        unfinished_ticks=tuple(
            UnfinishedTick(datetime.fromisoformat(entry["tick"]), entry["outcome"])
            for entry in body.get("unfinishedTicks", ())
        ),
        forgotten_ticks=body.get("forgottenTicks", 0),
    )


def parse_leader(body: Json) -> Leader | None:
    # The Lease still names a leader that has stopped renewing it. Its state is then "overdue".
    if body["state"] != "led":
        return None
    holder = _parse_participant(body["holders"][0])
    identity, value = holder.process or "", holder.metadata.get("value")
    return Leader(
        name=re.sub(r"(?<=.)_[0-9a-f]{8}$", "", identity),
        identity=identity,
        since=holder.since,
        value=None if value is None else str(value),
    )


def parse_status(body: Json) -> Status:
    return Status(
        name=body["name"],
        held=body["held"],
        state=body["state"],
        holding=body["holding"],
        waiting=body["waiting"],
        holders=tuple(map(_parse_participant, body["holders"])),
        queue=tuple(map(_parse_participant, body["queue"])),
        permits=body["permits"]["limit"] if body["permits"] else None,
    )


def _parse_participant(entry: Json) -> Participant:
    since, fence = entry.get("since"), entry.get("fence")
    return Participant(
        process=entry.get("process"),
        pod=entry.get("pod"),
        since=datetime.fromisoformat(since) if since else None,
        mode=entry.get("mode"),
        fence=int(fence) if fence else None,
        metadata=entry.get("metadata") or {},
    )
