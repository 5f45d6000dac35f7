from itertools import cycle

import consul

from stock import retry, sell_books, wait_until

clients = [
    consul.Consul(host="127.0.0.1", port=port, connections_timeout=3)
    for port in (8500, 28500, 38500)
]
members = cycle(clients)
token = None


def remember_token(response, **_):
    global token
    if "acquire=" in response.url and "X-Lockstep-Token" in response.headers:
        token = int(response.headers["X-Lockstep-Token"])


def acquire():
    client = next(members)
    client.session.renew(session)
    return client.kv.put("stock/lock", "", acquire=session)


def is_held():
    client = next(members)
    try:
        client.session.renew(session)
    except consul.NotFound:
        return False
    _, key = client.kv.get("stock/lock")
    return key is not None and key.get("Session") == session


for each in clients:
    each.http.session.hooks["response"].append(remember_token)
# The fence makes a delay needless.
session = retry(lambda: next(members).session.create(ttl=10, lock_delay=0))
try:
    wait_until(acquire)
    sell_books(token, is_held)
finally:
    retry(lambda: next(members).session.destroy(session))
