"""Log records, and spans as OpenTelemetry's own SDK exports them."""

import asyncio
import logging
import threading
from contextlib import suppress

import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import lockstep

tracer = trace.get_tracer("program")


@pytest.fixture(scope="module")
def exporter():
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    yield exporter


@pytest.fixture
def spans(exporter):
    exporter.clear()
    return exporter.get_finished_spans


def outline(spans):
    names = {span.context.span_id: span.name for span in spans}
    return [(span.name, span.parent and names[span.parent.span_id]) for span in spans]


def with_block(address, name):
    with lockstep.connect(address) as client, client.lock(name, owner="private") as hold:
        tracer.start_span("work").end()
    tracer.start_span("after").end()
    return hold, "lock"


def with_asyncio(address, name):
    async def work(hold):
        holds.append(hold)
        await asyncio.to_thread(lambda: tracer.start_span("work").end())

    async def main():
        async with lockstep.aio.connect(address) as client:
            await client.lead(name, work, value="private")
            tracer.start_span("after").end()

    holds = []
    asyncio.run(main())
    return holds[0], "election"


@pytest.mark.parametrize("program", [with_block, with_asyncio])
def test_work_is_a_child_of_the_hold(program, lockstep_server, name, spans):
    with tracer.start_as_current_span("request"):
        hold, kind = program(lockstep_server.etcd, name)
    assert outline(spans()) == [
        ("lockstep.wait", "request"),
        ("work", "lockstep.hold"),
        ("lockstep.hold", "request"),
        ("after", "request"),
        ("request", None),
    ]
    facts = {"lockstep.name": name, "lockstep.kind": kind, "lockstep.token": str(hold.token)}
    for span, outcome in (spans()[0], "granted"), (spans()[2], "released"):
        assert dict(span.attributes) == {**facts, "lockstep.outcome": outcome}
        assert span.instrumentation_scope.name == "lockstep" and span.status.is_ok


def while_acquired(client, name, work):
    work(hold := client.lock(name).acquire())
    hold.release()


@pytest.mark.parametrize("keep", [lockstep.Client.lead, while_acquired])
def test_jobs_under_a_lasting_hold_have_their_own_traces(keep, client, name, spans):
    def work(_):
        # Servers' instrumentation ignores `traceparent` if a span is already active.
        assert trace.get_current_span() is trace.INVALID_SPAN
        tracer.start_span("job").end()

    keep(client, name, work)
    assert outline(spans()) == [("lockstep.wait", None), ("job", None), ("lockstep.hold", None)]


def test_a_block_outside_any_trace_is_the_parent_of_its_work(client, name, spans):
    with client.lock(name):
        tracer.start_span("work").end()
    assert ("work", "lockstep.hold") in outline(spans())


def test_a_wrapper_that_enters_the_lock_is_a_block_too(client, name, spans):
    lock = client.lock(name)
    lock.__enter__()
    tracer.start_span("work").end()
    lock.__exit__(None, None, None)
    assert ("work", "lockstep.hold") in outline(spans())


def test_releases_in_any_order_restore_the_active_span(client, spans):
    with tracer.start_as_current_span("request") as request:
        for hold in [client.lock("first").acquire(), client.lock("second").acquire()]:
            hold.release()
        assert trace.get_current_span() is request


def test_a_loss_is_reported_with_its_reason(client, name, lockstep_server, spans, logged):
    with suppress(KeyError), client.lock(name) as hold:
        lockstep_server.expire(name)
        record = logged("loss")
        raise KeyError("private")
    assert (record.levelname, record.lockstep_reason) == ("WARNING", "removed")
    assert (record.lockstep_name, record.lockstep_token) == (name, hold.token)
    span = spans()[-1]
    assert span.attributes["lockstep.outcome"] == "lost" and not span.status.is_ok
    assert span.attributes["lockstep.reason"] == "removed" and "private" not in span.to_json()


def test_a_wait_has_its_outcome(client, name, lockstep_server, spans):
    with client.lock(name):
        client.lock(name).acquire(blocking=False)
        client.lock(name).acquire(timeout=0.01)
        waiting = lockstep.aio.connect(lockstep_server.etcd).lock(name).acquire()
        with pytest.raises(TimeoutError):
            asyncio.run(asyncio.wait_for(waiting, 0.05))
    lockstep_server.disconnect()
    with pytest.raises(lockstep.UnreachableError):
        lockstep.connect(lockstep_server.etcd, timeout=0.1).lock(name).acquire()
    lockstep_server.reconnect()
    outcomes = [span.attributes["lockstep.outcome"] for span in spans()]
    assert outcomes == ["granted", "busy", "timeout", "cancelled", "released", "failed"]


LATE_SDK = """
import sys, lockstep
from opentelemetry import context, trace
from opentelemetry.sdk.trace import TracerProvider
with lockstep.connect(sys.argv[1], timeout=60) as client:
    before = context.get_current()
    with client.lock("late-sdk"):
        print(context.get_current() == before)
    trace.set_tracer_provider(TracerProvider())
    with client.lock("late-sdk"):
        print(trace.get_current_span().name)
"""


def test_holds_become_spans_once_the_program_sets_up_an_sdk(run):
    assert run(LATE_SDK) == ["True", "lockstep.hold"]


def test_spans_follow_a_provider_that_a_test_suite_replaces(lockstep_server, name, monkeypatch):
    for _ in range(2):
        provider, exporter = TracerProvider(), InMemorySpanExporter()
        provider.add_span_processor(SimpleSpanProcessor(exporter))
        monkeypatch.setattr(trace, "_TRACER_PROVIDER", provider)
        with lockstep.connect(lockstep_server.etcd) as client, client.lock(name):
            pass
        names = [span.name for span in exporter.get_finished_spans()]
        assert names == ["lockstep.wait", "lockstep.hold"]


def test_the_log_follows_a_failover_and_a_lock(lockstep_server, name, logged):
    wrong = lockstep_server.addresses["control"]
    with lockstep.connect([wrong, lockstep_server.etcd]) as client:
        while wrong not in logged("failover").lockstep_endpoint:
            pass
        assert lockstep_server.etcd in logged("connect").getMessage()
        with client.lock(f"{name}\n") as hold:
            assert logged("wait").getMessage() == f"Waiting for '{name}\\n'"
            assert logged("grant").lockstep_token == hold.token
        assert logged("release").lockstep_outcome == "released"


def test_no_library_logs_the_headers_with_the_secret(lockstep_server, caplog):
    caplog.set_level(logging.DEBUG)
    secret = "lst_" + "a" * 40
    with suppress(lockstep.RefusedError), lockstep.connect(lockstep_server.etcd, secret=secret):
        pass
    assert {record.name for record in caplog.records} <= {"lockstep", "asyncio"}
    assert secret not in caplog.text


def test_a_blocked_handler_does_not_block_the_client(lockstep_server, logged, monkeypatch):
    def block(record):
        record.was_unblocked = go_on.wait(20)
        return True

    go_on = threading.Event()
    monkeypatch.setattr(logging.getLogger("lockstep"), "filters", [block])
    with lockstep.connect(lockstep_server.etcd):
        go_on.set()
    assert logged("connect").was_unblocked
