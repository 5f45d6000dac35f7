"""The pytest fixture `lockstep_server`: a real one-member cluster from `lockstep demo --test`."""

import json
import shutil
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from subprocess import PIPE, Popen
from threading import Timer
from urllib.parse import urlencode

import pytest

ANSWER_MAX = 60


class Server:
    def __init__(self, addresses: dict[str, str]) -> None:
        self.addresses = addresses
        self.etcd = addresses["etcd"]

    def expire(self, name: str) -> None:
        """Takes the lock from its holder, as an expiry would. Raises if it is not held."""
        self._post(f"/expire?{urlencode({'name': name})}")

    def make_due(self, name: str) -> None:
        """Runs a scheduled job for its next due time now. Returns when that run has begun."""
        self._post(f"/make-due?{urlencode({'name': name})}")

    def disconnect(self) -> None:
        """Closes all clients' connections and turns new ones away. Leases keep running out."""
        self._post("/disconnect")

    def reconnect(self) -> None:
        self._post("/reconnect")

    def _post(self, path: str) -> None:
        with closing(HTTPConnection(self.addresses["control"], timeout=ANSWER_MAX)) as control:
            control.request("POST", path)
            if (response := control.getresponse()).status != 200:
                raise RuntimeError(response.read().decode().strip())


@pytest.fixture(scope="session")
def _lockstep_process() -> Iterator[Server]:
    command = shutil.which("lockstep")
    if command is None:
        pytest.fail("lockstep_server needs the command `lockstep` on the PATH", pytrace=False)
    # The server also ends when its input closes, so it does not outlive tests that are killed.
    process = Popen([command, "demo", "--test"], stdin=PIPE, stdout=PIPE, start_new_session=True)
    limit = Timer(ANSWER_MAX, process.kill)
    limit.start()
    try:
        line = process.stdout and process.stdout.readline()
        limit.cancel()
        if not line:
            pytest.fail(f"`{command} demo --test` did not start; see its stderr", pytrace=False)
        yield Server(json.loads(line))
    finally:
        limit.cancel()
        process.terminate()
        process.communicate(timeout=ANSWER_MAX)


@pytest.fixture
def lockstep_server(_lockstep_process: Server) -> Iterator[Server]:
    """One server for the whole run. It accepts connections again after each test."""
    yield _lockstep_process
    _lockstep_process.reconnect()
