import os
import uuid
from collections.abc import Callable, Iterator

import pytest
from support import TIMEOUT

import leasehold
from leasehold import _http, _time
from leasehold._process import current_process
from leasehold.testing import FakeClient


@pytest.fixture(autouse=True)
def _register_on_an_overloaded_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_http, "PREPARE_TIMEOUT", TIMEOUT)


@pytest.fixture(autouse=True)
def _warn_again_in_each_test() -> None:
    current_process().warned.clear()


@pytest.fixture
def fake() -> Iterator[FakeClient]:
    with FakeClient().as_default() as client:
        yield client


@pytest.fixture
def outcomes(fake: FakeClient, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The outcome of each released name."""
    reported, send = {}, fake._sidecar.request

    def request(method, path, query, timeout, outcome=""):
        if outcome:
            reported[path.split("/")[2]] = outcome
        return send(method, path, query, timeout, outcome)

    monkeypatch.setattr(fake._sidecar, "request", request)
    return reported


@pytest.fixture
def url() -> str:
    """The URL of a real sidecar."""
    if not os.environ.get("LEASEHOLD_URL") and not os.environ.get("CI"):
        pytest.skip("needs a sidecar at LEASEHOLD_URL")
    return os.environ["LEASEHOLD_URL"]


@pytest.fixture
def real(url: str) -> leasehold.Client:
    return leasehold.Client(url)


@pytest.fixture(params=["fake", "real"])
def client(request: pytest.FixtureRequest) -> leasehold.Client:
    """Runs a test against the fake and against a real sidecar."""
    return request.getfixturevalue(request.param)


@pytest.fixture
def name() -> str:
    return f"python-{uuid.uuid4().hex}"


@pytest.fixture
def suspend(monkeypatch: pytest.MonkeyPatch) -> Callable[[float], None]:
    """Moves the package's clock forward, like a suspension of the machine."""

    def advance(seconds: float) -> None:
        now = _time.now
        monkeypatch.setattr(_time, "now", lambda: now() + seconds)

    return advance
