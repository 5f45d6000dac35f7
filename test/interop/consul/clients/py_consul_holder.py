"""py-consul: holds a lock until stdin ends. The library leaves renewals to the program.

    py_consul_holder.py HOST:PORT
"""
import select
import sys

import consul
import requests

host, port = sys.argv[1].split(":")
client = consul.Consul(host, int(port))
session = client.session.create(ttl=15)
assert client.kv.put("held/py", "", acquire=session)
print("held", flush=True)
while not select.select([sys.stdin], [], [], 3)[0]:
    try:
        client.session.renew(session)
    except requests.ConnectionError as error:
        print(error, file=sys.stderr)
assert client.kv.put("held/py", "", release=session)
