"""A FastAPI server that relays an outbox in one of all its replicas."""

import asyncio
import logging
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import leasehold
from fastapi import FastAPI

logging.basicConfig(level=logging.INFO)
log = logging.getLogger("outbox")
client = leasehold.Client()


async def relay(term: leasehold.Held, stopping: asyncio.Event) -> None:
    log.info("leading with token %d", term.fence)
    try:
        async with term:  # Only a loss cancels this block.
            while not stopping.is_set():
                async with client.lock("outbox-rows") as held:
                    await publish_batch(held.fence)
    finally:
        log.info("stopped leading")


async def publish_batch(fence: int) -> None:
    await asyncio.sleep(0.2)  # Stands for your work. Pass the token to your database.
    log.info("relayed a batch with token %d", fence)


async def lead(term: leasehold.Held) -> None:
    stopping = asyncio.Event()
    worker = asyncio.create_task(relay(term, stopping))
    try:
        await asyncio.wait([worker])  # A stop cancels this wait, but not the worker.
    finally:
        stopping.set()
        await worker
        await term.release_async()  # No request is left, so the next leader starts at once.


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncGenerator[None]:
    election = client.election("outbox")
    leading = asyncio.create_task(election.run_async(lead))
    yield
    election.stop()
    await leading


app = FastAPI(lifespan=lifespan)


@app.get("/leader")
async def leader() -> leasehold.Leader | None:
    return await client.election("outbox").leader_async()
