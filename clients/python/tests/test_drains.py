"""A stop cancels a leader once, so that its clean-up can finish."""

import asyncio
from contextlib import suppress
from itertools import permutations

import pytest
from support import TIMEOUT, eventually_async, forever


async def let_cancellations_arrive():
    for _ in range(10):
        await asyncio.sleep(0)


def cause(stop, fake, election):
    if stop == "stop":
        election.stop()
    elif stop == "cancel":
        asyncio.current_task().cancel()
    else:
        getattr(fake, stop)("x")


@pytest.mark.parametrize(
    "stops",
    [["stop"], ["request_release"], ["cancel"], *permutations(["stop", "request_release"])],
    ids=", ".join,
)
def test_neither_a_second_stop_nor_the_release_cancels_a_drain(fake, outcomes, stops):
    election, steps = fake.election("x"), []

    async def work(term):
        if steps:
            election.stop()
            return await term.release_async()
        try:
            cause(stops[0], fake, election)
            await forever()
        finally:
            for stop in stops[1:]:
                cause(stop, fake, election)
            await let_cancellations_arrive()
            steps.append("drained")
            await term.release_async()
            await let_cancellations_arrive()
            steps.append("released")

    with suppress(asyncio.CancelledError if "cancel" in stops else ()):
        asyncio.run(election.run_async(work))
    assert steps == ["drained", "released"]
    assert outcomes == {"x": "done"}


def test_the_release_does_not_cancel_the_drain_of_a_single_term(fake):
    steps = []

    async def main():
        async with fake.election("x") as term:
            try:
                asyncio.current_task().cancel()
                await forever()
            finally:
                await term.release_async()
                await let_cancellations_arrive()
                steps.append("released")

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())
    assert steps == ["released"]


def test_a_shutdown_does_not_cancel_the_cleanup_after_a_loss(fake):
    election, steps = fake.election("x"), []

    async def work(_):
        try:
            fake.lose("x")
            await forever()
        finally:
            election.stop()
            await let_cancellations_arrive()
            steps.append("cleaned up")

    asyncio.run(election.run_async(work))
    assert steps == ["cleaned up"]


@pytest.mark.parametrize(
    "stops", [["stop"], ["request_release"], ["stop", "request_release"]], ids=", ".join
)
def test_a_loss_cancels_a_drain(fake, stops):
    election = fake.election("x")

    async def work(_):
        try:
            cause(stops[0], fake, election)
            await forever()
        finally:
            for stop in stops[1:]:
                cause(stop, fake, election)
            await let_cancellations_arrive()
            fake.lose("x")
            election.stop()
            await forever()

    asyncio.run(election.run_async(work))


@pytest.mark.parametrize("stop", ["stop", "request_release"])
def test_a_stop_cancels_work_that_is_handling_a_timeout(fake, stop):
    election = fake.election("x")

    async def work(_):
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(0):
                    try:
                        await forever()
                    finally:
                        cause(stop, fake, election)
                        await let_cancellations_arrive()
            await forever()
        finally:
            election.stop()

    asyncio.run(election.run_async(work))


def test_a_shutdown_ends_the_campaign_that_follows_a_resignation(fake):
    election, rivals = fake.election("x"), []

    async def work(term):
        try:
            fake.request_release("x")
            await forever()
        finally:
            await term.release_async()
            rivals.append((await fake.election("x").acquire_async()).detach())

    async def main():
        leading = asyncio.create_task(election.run_async(work))
        await eventually_async(lambda: rivals and election.status().waiting)
        election.stop()
        await asyncio.wait_for(leading, TIMEOUT)

    asyncio.run(main())
    rivals[0].release()
