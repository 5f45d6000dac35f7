"""py-consul: workers that count under a lock, and a blocking query that follows the counter.
Prints "half" after half of the rounds and "ok" at the end. No request is repeated.

    py_consul_program.py HOST:PORT ROUNDS
"""
import base64
import sys
from concurrent.futures import ThreadPoolExecutor

import consul

WORKERS = 3
HOST, PORT = sys.argv[1].split(":")
TOTAL = WORKERS * int(sys.argv[2])


def connect():
    return consul.Consul(HOST, int(PORT))


def work():
    client = connect()
    session = client.session.create(name="worker", ttl=30, lock_delay=0)
    for _ in range(TOTAL // WORKERS):
        while not client.kv.put("py/lock", "", acquire=session):
            index, lock = client.kv.get("py/lock")
            if "Session" in lock:
                client.kv.get("py/lock", index=index, wait="5s")
                client.session.renew(session)
        counter = client.kv.get("py/counter", consistency="consistent")[1]
        count = int(counter["Value"]) + 1
        assert client.kv.put("py/counter", str(count), cas=counter["ModifyIndex"]), "two holders"
        if count == TOTAL // 2:
            print("half", flush=True)
        assert client.session.renew(session)["TTL"] == "30s"
        assert client.kv.put("py/lock", "", release=session)
    assert client.session.destroy(session)


def follow():
    client = connect()
    index, count = None, 0
    while count < TOTAL:
        index, counter = client.kv.get("py/counter", index=index)
        assert int(counter["Value"]) >= count, "the counter went back"
        count = int(counter["Value"])


main = connect()
assert main.kv.get("py/counter")[1] is None
assert main.kv.put("py/counter", "0", flags=2**64 - 1)
assert main.kv.get("py/counter")[1]["Flags"] == 2**64 - 1
with ThreadPoolExecutor(WORKERS + 1) as pool:
    for task in [pool.submit(work) for _ in range(WORKERS)] + [pool.submit(follow)]:
        task.result()
# The library sends no token with a transaction.
if main.token is None:
    (result,) = main.txn.put([{"KV": {"Verb": "get", "Key": "py/counter"}}])["Results"]
    assert int(base64.b64decode(result["KV"]["Value"])) == TOTAL
assert main.kv.get("py/", keys=True)[1] == ["py/counter", "py/lock"]
assert main.kv.delete("py/", recurse=True)
assert main.kv.get("py/", recurse=True)[1] is None
print("ok")
