"""Like instance.mjs."""

import sys
import threading
import urllib.request

import lockstep

endpoints, table = sys.argv[1:]
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def step(resource, hold, due, kind):
    opener.open(f"{table}/{resource}/{hold.token}/{due}/{kind}").close()


def report(hold, run):
    due = round(run.due.timestamp() * 1000)
    step("report", hold, due, "begin")
    hold.assert_held()
    step("report", hold, due, "done")


def consume(hold, partition):
    while not hold.stopping.is_set():
        step(f"orders-{partition}", hold, 0, "batch")


client = lockstep.connect(endpoints)
group = {"partitions": 9, "ttl": 3}
threading.Thread(target=client.share, args=("orders", consume), kwargs=group, daemon=True).start()
client.schedule("report", report, every=2, missed="all", backoff=0.01, ttl=3)
