"""Runs the whole body of a decorated function under a hold."""

import functools
import sys
from collections.abc import AsyncGenerator, Callable, Generator
from typing import Any, cast
lazy import asyncio
lazy import inspect
lazy from concurrent.futures import Future

from ._scope import Owner, ReleaseOnExit, Scoped, cancel_on_loss


def is_async(function: object) -> bool:
    return _is_kind(function, inspect.iscoroutinefunction)


def is_generator(function: object) -> bool:
    return _is_kind(function, inspect.isgeneratorfunction)


def is_async_generator(function: object) -> bool:
    return _is_kind(function, inspect.isasyncgenfunction)


def _is_kind(function: object, test: Callable[[object], bool]) -> bool:
    if not callable(function):
        raise TypeError(f"expected a function: got {function!r}")
    return test(function) or test(type(function).__call__)


def _is_unfinished(result: object) -> bool:
    try:
        # A program that has not imported a module has none of its futures.
        is_future = ("concurrent.futures" in sys.modules and isinstance(result, Future)) or (
            "asyncio" in sys.modules and isinstance(result, asyncio.Future)
        )
        return is_future and not cast("Future[object]", result).done()
    except Exception:
        # A subclass or a proxy can raise here. Such a future only carries a value.
        return False


def reject_deferred[T](result: T) -> T:
    """Raises if `result` is work that would run after the release.

    That is an unfinished future, or a coroutine or generator that another decorator has hidden.
    """
    if _is_unfinished(result):
        raise TypeError(
            f"the function returned an unfinished {type(result).__name__}, whose work continues "
            "after the release. Wait for its result inside the function. If that work needs no "
            "lock, replace the decorator with a `with` block."
        )
    # The objects of @contextmanager and @asynccontextmanager keep their generator in `gen`.
    work = getattr(result, "gen", None) if type(result).__module__ == "contextlib" else result
    if inspect.iscoroutine(work):
        work.close()
    elif not inspect.isasyncgen(work) and not (
        inspect.isgenerator(work) and work.gi_code.co_name != "<genexpr>"
    ):
        return result
    raise TypeError(
        f"the function returned {work!r}, which would run after the release. Apply the leasehold "
        "decorator directly to the async or generator function, or use a `with` block inside it."
    )


def decorate[F: Callable[..., Any]](scoped: Scoped, function: F) -> F:
    """Wraps a function of any kind so that its whole body runs under a hold."""

    def call(*args: Any, **kwargs: Any) -> Any:
        with Owner(scoped.acquire()):
            return reject_deferred(function(*args, **kwargs))

    async def call_async(*args: Any, **kwargs: Any) -> Any:
        async with Owner(await scoped.acquire_async()):
            return reject_deferred(await function(*args, **kwargs))

    def generate(*args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
        with Owner(scoped.acquire()) as held:
            generator = function(*args, **kwargs)
            resume, value = generator.send, None
            try:
                while True:
                    try:
                        item = resume(value)
                    except StopIteration as stop:
                        return stop.value
                    try:
                        resume, value = generator.send, (yield item)
                        held.check()
                    except GeneratorExit:
                        raise
                    except BaseException as error:
                        resume, value = generator.throw, error
                        if not held.valid:
                            raise
            finally:
                generator.close()

    async def generate_async(*args: Any, **kwargs: Any) -> AsyncGenerator[Any, Any]:
        async with ReleaseOnExit(await scoped.acquire_async()) as held:
            generator = function(*args, **kwargs)
            resume, value = generator.asend, None
            try:
                while True:
                    try:
                        # Between items the consumer runs, and its task must not be cancelled.
                        with cancel_on_loss(held):
                            item = await resume(value)
                    except StopAsyncIteration:
                        return
                    try:
                        resume, value = generator.asend, (yield item)
                        held.check()
                    except GeneratorExit:
                        raise
                    except BaseException as error:
                        resume, value = generator.athrow, error
                        if not held.valid:
                            raise
            finally:
                await generator.aclose()

    wrapper: Callable[..., Any] = call
    if is_async(function):
        wrapper = call_async
    elif is_generator(function):
        wrapper = generate
    elif is_async_generator(function):
        wrapper = generate_async
    return cast("F", functools.wraps(function)(wrapper))
