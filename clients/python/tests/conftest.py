import logging
import queue
import subprocess
import sys

import pytest
from relay import Relay

import lockstep


@pytest.fixture
def client(lockstep_server):
    with lockstep.connect(lockstep_server.etcd, timeout=60, grace=60) as client:
        yield client


@pytest.fixture
def name(request):
    """A lock that no other test uses."""
    return request.node.name


@pytest.fixture
def is_free(lockstep_server):
    """Whether another client gets the lock."""

    def is_free(name, wait=0):
        try:
            with other.lock(name, wait=wait):
                return True
        except lockstep.LockBusyError:
            return False

    with lockstep.connect(lockstep_server.etcd, timeout=60) as other:
        yield is_free


@pytest.fixture
def relay(lockstep_server):
    with Relay(lockstep_server.etcd) as relay:
        yield relay


@pytest.fixture
def run(lockstep_server):
    """Runs a program that gets the server's address, and returns all lines that it has printed."""

    def run(program, *args):
        command = [sys.executable, "-Wignore::DeprecationWarning", "-c", program]
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        done = subprocess.run([*command, lockstep_server.etcd, *args], timeout=90, **output)
        return done.stdout.splitlines()

    return run


@pytest.fixture
def logged(caplog):
    """Waits for the next record with this event."""

    def logged(event):
        while (record := records.get(timeout=20)).lockstep_event != event:
            pass
        return record

    records, handler = queue.SimpleQueue(), logging.Handler()
    handler.emit = records.put
    caplog.set_level(logging.DEBUG, "lockstep")
    logging.getLogger("lockstep").addHandler(handler)
    yield logged
    logging.getLogger("lockstep").removeHandler(handler)
