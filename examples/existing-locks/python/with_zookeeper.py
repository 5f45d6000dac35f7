from kazoo.client import KazooClient

from stock import retry, sell_books, wait_until

client = KazooClient("127.0.0.1:2181,127.0.0.1:22181,127.0.0.1:32181", timeout=10)
lock = client.Lock("/locks/stock")


def token():
    node = client.exists_async(f"{lock.path}/{lock.node}").get(timeout=3)
    return node and node.czxid


client.start()
try:
    wait_until(lock.acquire)
    sell_books(retry(token), token)
finally:
    client.stop()  # Ending the session releases the lock.
