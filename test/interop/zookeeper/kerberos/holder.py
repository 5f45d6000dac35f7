"""Holds a lock with kazoo, logged in with Kerberos: SERVERS SESSION_SECONDS. See Holder.java."""
import sys

from kazoo.client import KazooClient
from kazoo.retry import KazooRetry
from kazoo.security import CREATOR_ALL_ACL

retry = KazooRetry(max_tries=-1, max_delay=0.5)
client = KazooClient(sys.argv[1], timeout=int(sys.argv[2]), connection_retry=retry, command_retry=retry,
                     default_acl=CREATOR_ALL_ACL,
                     sasl_options={"mechanism": "GSSAPI", "service": "zookeeper"})
client.start(120)
session = client.client_id[0]
lock = client.Lock("/kazoo")
lock.acquire()
print("held", flush=True)
for _ in sys.stdin:
    assert client.retry(client.get, "/kazoo/" + lock.node)[1].ephemeralOwner == session
    assert client.client_id[0] == session
    print("kept", flush=True)
