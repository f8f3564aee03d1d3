"""mypy checks this file: decorators and results must keep the caller's types."""

from typing import assert_type

import leasehold

client = leasehold.Client()


@client.lock("x")
async def locked(number: int) -> str:
    return str(number)


@client.job("x", every=60, at_most=60)
def job(number: int) -> str:
    return str(number)


@client.job("x", every=60, at_most=60)
async def job_async(number: int) -> str:
    return str(number)


async def use() -> int:
    assert_type(await locked(1), str)
    assert_type(job(1), str | None)
    assert_type(await job_async(1), str | None)
    job("text")  # type: ignore[arg-type]
    async with client.lock("x") as held:
        return held.fence
