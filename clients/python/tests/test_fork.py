import subprocess
import sys
from subprocess import PIPE

PRELUDE = "import gc, os, sys, lockstep; client = lockstep.connect(sys.argv[1], timeout=60)"

CHILD_LEAVES = """
try:
    with client, client.lock("parent", ttl=60) as hold:
        if os.fork():
            os.wait()
        else:
            with client.lock("child"):
                print("child sees", hold.signal.wait(), hold.expires_in)
    print("parent kept it")
except lockstep.LockLostError as error:
    print(error.reason)
    del client, hold
    gc.collect()
"""

PARENT_DIES = """
with client.lock("parent", ttl=4):
    if os.fork():
        os._exit(0)
    with client.lock("parent", wait=60):
        print("the parent's hold expired", flush=True)
    os._exit(0)
"""


def run(program, server):
    command = [sys.executable, "-Wignore::DeprecationWarning", "-c", PRELUDE + program, server.etcd]
    done = subprocess.run(command, stdout=PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
    return done.stdout.splitlines()


def test_a_child_does_not_release(lockstep_server):
    assert run(CHILD_LEAVES, lockstep_server) == ["child sees True 0", "forked", "parent kept it"]


def test_a_child_does_not_renew(lockstep_server):
    assert run(PARENT_DIES, lockstep_server) == ["the parent's hold expired"]
