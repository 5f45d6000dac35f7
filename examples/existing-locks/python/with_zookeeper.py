from kazoo.client import KazooClient

from stock import retry, sell_books, wait_until

members = "127.0.0.1:2181,127.0.0.1:22181,127.0.0.1:32181"
# After a shuffle, kazoo may return to the silent member that it has just left.
client = KazooClient(members, timeout=10, randomize_hosts=False)
lock = client.Lock("/locks/stock")


def token():
    # kazoo pings only while it sends nothing else, so a quick retry would hide a silent member.
    node = client.exists_async(f"{lock.path}/{lock.node}").get(timeout=10)
    return node and node.czxid


client.start()
try:
    wait_until(lock.acquire)
    sell_books(retry(token), token)
finally:
    client.stop()  # Ending the session releases the lock.
