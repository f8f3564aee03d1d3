import asyncio
import functools
import inspect
from contextlib import asynccontextmanager, contextmanager

import pytest
from support import forever

import leasehold


def is_held():
    return leasehold.lock("x").status().held and leasehold.current().valid


def plain():
    return is_held()


async def coroutine():
    await asyncio.sleep(0)
    return is_held()


def generator():
    yield is_held()
    yield is_held()


async def async_generator():
    yield is_held()
    await asyncio.sleep(0)
    yield is_held()


class AsyncCallable:
    async def __call__(self):
        return await coroutine()


async def collect(items):
    return [item async for item in items]


@pytest.mark.parametrize(
    ("function", "consume"),
    [
        (plain, bool),
        (coroutine, asyncio.run),
        (functools.partial(coroutine), asyncio.run),
        (AsyncCallable(), asyncio.run),
        (generator, lambda items: list(items) == [True, True]),
        (async_generator, lambda items: asyncio.run(collect(items)) == [True, True]),
    ],
)
def test_the_whole_body_runs_under_the_lock(fake, function, consume):
    decorated = leasehold.lock("x")(function)
    assert consume(decorated())
    assert consume(decorated())
    assert not fake.lock("x").status().held


@pytest.mark.parametrize(
    "hidden",
    [
        lambda: coroutine(),
        lambda: generator(),
        lambda: async_generator(),
        contextmanager(generator),
        asynccontextmanager(async_generator),
    ],
)
def test_a_body_that_would_run_after_the_release_is_refused(fake, hidden):
    for run in (
        fake.lock("x")(hidden),
        fake.job("y", every=1, at_most=60)(hidden),
        lambda: fake.election("z").run(lambda _: hidden()),
    ):
        with pytest.raises(TypeError, match="would run after the release"):
            run()


def test_the_signature_and_the_kind_of_a_function_are_kept():
    async def handler(account: str) -> None:
        """Text."""

    decorated = leasehold.lock("x")(handler)
    assert inspect.iscoroutinefunction(decorated)
    assert inspect.signature(decorated) == inspect.signature(handler)
    assert decorated.__doc__ == "Text."


def test_a_generator_receives_values_and_exceptions_and_returns_its_result(fake):
    @fake.lock("x")
    def echo():
        try:
            yield (yield "ready")
        except KeyError:
            return "caught"

    running = echo()
    assert (next(running), running.send("hello")) == ("ready", "hello")
    with pytest.raises(StopIteration, match="caught"):
        running.throw(KeyError())


def test_a_closed_generator_cleans_up_under_the_lock(fake):
    seen = []

    @fake.lock("x")
    def rows():
        try:
            yield
        finally:
            seen.append(is_held())

    running = rows()
    next(running)
    running.close()
    assert seen == [True]
    assert not fake.lock("x").status().held


def test_a_generator_is_not_resumed_after_a_loss(fake):
    running = fake.lock("x")(generator)()
    next(running)
    fake.lose("x")
    with pytest.raises(leasehold.LockLost):
        next(running)


def test_a_loss_between_items_does_not_cancel_the_consumer_of_an_async_generator(fake):
    async def main():
        running = fake.lock("x")(async_generator)()
        await running.__anext__()
        fake.lose("x")
        for _ in range(10):
            await asyncio.sleep(0)
        with pytest.raises(leasehold.LockLost):
            await running.__anext__()

    asyncio.run(main())


def test_a_loss_cancels_a_decorated_coroutine_and_a_running_async_generator(fake):
    async def work():
        fake.lose("x")
        await forever()

    async def items():
        yield await work()

    with pytest.raises(leasehold.LockLost):
        asyncio.run(fake.lock("x")(work)())
    with pytest.raises(leasehold.LockLost):
        asyncio.run(collect(fake.lock("x")(items)()))
