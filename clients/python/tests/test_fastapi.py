"""What the README says about each place for a lock in FastAPI."""

from contextlib import asynccontextmanager

import pytest
from fastapi import Depends, FastAPI
from fastapi.responses import StreamingResponse
from support import eventually

import leasehold

# Warnings of the framework are not about this package.
pytestmark = pytest.mark.filterwarnings("default")


def client_of(app, **options):
    from fastapi.testclient import TestClient  # The import itself can warn.

    return TestClient(app, **options)


@pytest.mark.parametrize(("scope", "status"), [("function", 500), (None, 200)])
def test_a_loss_in_a_dependency_is_logged_and_fails_only_the_scope_function(
    fake, caplog, scope, status
):
    def locked():
        with fake.lock("x"):
            yield

    app = FastAPI()

    @app.get("/", dependencies=[Depends(locked, scope=scope)])
    def close():
        fake.lose("x")

    assert client_of(app, raise_server_exceptions=False).get("/").status_code == status
    assert "Lost the lock 'x'" in caplog.text


def test_a_loss_in_a_stream_is_logged_and_ends_the_stream(fake, caplog):
    @fake.lock("x")
    def rows():
        yield "a"
        fake.lose("x")
        yield "b"
        pytest.fail("the stream continued")

    app = FastAPI()
    app.get("/")(lambda: StreamingResponse(rows()))
    assert client_of(app, raise_server_exceptions=False).get("/").status_code == 200
    assert "Lost the lock 'x'" in caplog.text


def test_a_loss_in_the_lifespan_is_logged_while_the_server_goes_on(fake, caplog):
    @asynccontextmanager
    async def lifespan(app):
        async with fake.lock("x"):
            yield

    app = FastAPI(lifespan=lifespan)
    app.get("/")(lambda: "served")
    with pytest.raises(leasehold.LockLost), client_of(app) as http:  # noqa: PT012
        fake.lose("x")
        eventually(lambda: "Lost the lock 'x'" in caplog.text)
        assert http.get("/").json() == "served"
