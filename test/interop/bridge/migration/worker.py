"""The fleet's first worker: adds to a row under a redis-py lock until it is given a line."""
import os
import select
import sys
import time

import psycopg
import redis

client = redis.Redis.from_url("redis://" + os.environ["REDIS"].split(",")[0])
database = psycopg.connect(autocommit=True)

READ = "UPDATE account SET fencing_token = %s WHERE fencing_token <= %s RETURNING balance"
WRITE = "UPDATE account SET balance = %s WHERE fencing_token = %s"


def deposit(token):
    row = database.execute(READ, (token, token)).fetchone()
    time.sleep(0.05)
    written = row and database.execute(WRITE, (row[0] + 1, token)).rowcount
    print("written" if written else "stale", flush=True)


while not select.select([sys.stdin], [], [], 0.2)[0]:
    with client.lock("account", timeout=30) as lock:
        token = client.execute_command("FENCE", "account", lock.local.token)
        if token is not None:
            deposit(token)
