import os
import sys
import time

import psycopg


def retry(call):
    """Repeats a call that may fail while a member stops or a leader is elected."""
    for _ in range(40):
        try:
            return call()
        except Exception as error:
            print(f"Trying again after {error!r}", file=sys.stderr)
            time.sleep(0.25)
    return call()


def wait_until(acquire):
    while not retry(acquire):
        time.sleep(0.5)


def sell_books(token, is_held):
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as db:
        while token and retry(is_held):
            print(f"Holding token {token}. Press Enter to sell a book.", flush=True)
            if not sys.stdin.readline():
                return
            # The lock may have ended since is_held(). Only the fence makes the write safe.
            try:
                with db.transaction():
                    db.execute("SELECT lockstep_fence('stock', %s)", [token])
                    db.execute("UPDATE stock SET books = books - 1")
            except psycopg.Error as error:
                if error.sqlstate == "LS001":
                    sys.exit("Refused: a newer holder has written.")
                raise
    sys.exit("Lost the lock.")
