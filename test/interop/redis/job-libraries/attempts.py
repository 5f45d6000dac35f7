"""The body of each Python library's job. job-libraries.test.ts describes the kinds."""
import os
import time


def attempt(kind):
    with open(os.environ["ATTEMPTS"], "a+") as attempts:
        attempts.seek(0)
        is_first = not any(line.startswith(kind + " ") for line in attempts)
        attempts.write(f"{kind} {os.getpid()} {time.time() * 1000:.0f}\n")
    if is_first and kind == "failing":
        raise RuntimeError("the first attempt fails")
    if is_first and kind == "stuck":
        time.sleep(600)
