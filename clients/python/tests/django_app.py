"""Django's queries in and after a block, for gunicorn's and Celery's gevent workers."""

import json
import os
import time

import django
from celery import Celery
from django.conf import settings
from django.db import connection

import lockstep

client = lockstep.connect(os.environ["ENDPOINTS"], timeout=60)
celery = Celery(broker=os.environ["BROKER"], backend=os.environ["BROKER"])
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
settings.configure(DATABASES={"default": database})
django.setup()


@celery.task(name="work")
def work():
    with client.lock("work", wait=60) as hold:
        start = time.monotonic()
        connection.cursor().execute("SELECT 1")
        time.sleep(0.05)
        job = [hold.token, start, time.monotonic()]
    connection.cursor().execute("SELECT 1")
    return job


def wsgi(_, respond):
    respond("200 OK", [])
    return [json.dumps(work.run()).encode()]
