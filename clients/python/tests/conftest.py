import pytest

import lockstep


@pytest.fixture
def client(lockstep_server):
    with lockstep.connect(lockstep_server.etcd, timeout=60, grace=60) as client:
        yield client
