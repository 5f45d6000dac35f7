package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import lockstep.wire.Compare;
import lockstep.wire.DeleteRangeRequest;
import lockstep.wire.Empty;
import lockstep.wire.KeyValue;
import lockstep.wire.LeaseRequest;
import lockstep.wire.PutRequest;
import lockstep.wire.RangeRequest;
import lockstep.wire.RequestOp;
import lockstep.wire.TxnRequest;
import lockstep.wire.TxnResponse;

/** Builds and sends transactions, and probes a quiet member. */
final class Requests {
  /** A transaction's reply, with the session in which a watch can continue from it. */
  record Answer(TxnResponse reply, Session session) {
    long revision() {
      return reply.getHeader().getRevision();
    }

    List<KeyValue> keys(int operation) {
      return reply.getResponses(operation).getResponseRange().getKvsList();
    }
  }

  /** `lockstep bootstrap` and a restore start above this. A cluster that started empty does not. */
  private static final long RAISED_REVISION_MIN = 1L << 32;
  private static final String WENT_BACKWARDS = "The cluster's revision has gone backwards, so its tokens repeat; "
      + "restore its data or correct the endpoints, then connect a new client";

  final Connection connection;
  /** So many callers wait for a watch. */
  final AtomicInteger listeners = new AtomicInteger();
  /** Limits the transactions in flight, so that a burst does not look like a silent member. */
  private final Semaphore turns = new Semaphore(128, true);
  /** A linearizable request that is sent now must return at least this revision. */
  private final AtomicLong revision = new AtomicLong();

  Requests(Connection connection) {
    this.connection = connection;
  }

  Answer run(RequestOp... operations) throws InterruptedException {
    return run(List.of(operations));
  }

  Answer run(List<RequestOp> operations) throws InterruptedException {
    return txn(connection.plan(), TxnRequest.newBuilder().addAllSuccess(operations));
  }

  Answer txn(Connection.Plan plan, TxnRequest.Builder builder) throws InterruptedException {
    var request = builder.build();
    return inTurn(plan, (session, limit) -> {
      long least = revision.get();
      return checked(new Answer(session.txn(request, plan.onceIf == null, limit), session), least);
    });
  }

  /** Throws if the cluster would not accept this offer. */
  Empty checkOffer(Write offer) throws InterruptedException {
    var request = TxnRequest.newBuilder().addSuccess(offer.operation).build();
    return inTurn(connection.plan(), (session, limit) -> {
      try {
        return session.call(Methods.CHECK_OFFER, request, limit);
      } catch (Failure failure) {
        if (failure.isMistake()) throw new IllegalArgumentException(failure.getMessage().replaceFirst("lockstep: ", ""));
        if (!failure.isUnimplemented()) throw failure;
        // A server that lacks etcd's methods too is only a wrong endpoint.
        session.call(Methods.TIME_TO_LIVE, LeaseRequest.getDefaultInstance(), limit);
        throw new RefusedException("This cluster cannot run jobs or groups. Upgrade all members to the version of this library, "
            + "and run `lockstep upgrade finalize`. etcd cannot run them.", false);
      }
    });
  }

  private <R> R inTurn(Connection.Plan plan, Connection.Attempt<R> attempt) throws InterruptedException {
    long since = now();
    // Time spent queued behind requests that the cluster answered does not count.
    while (!turns.tryAcquire(timeLeft(plan, since), NANOSECONDS)) {
      if (timeLeft(plan, since) <= 0) throw connection.health.unreachable();
    }
    try {
      plan.timeout = timeLeft(plan, since);
      return connection.call(plan, attempt);
    } finally {
      turns.release();
    }
  }

  /**
   * Runs {@code changed} when one of the keys may differ from the answer, perhaps more than once.
   * Several keys take one watch, of the range from the first to the last.
   */
  Watches.Watch watch(Answer read, List<ByteString> keys, Runnable changed) {
    var awaited = new TreeSet<>(ByteString.unsignedLexicographicalComparator());
    awaited.addAll(keys);
    var end = keys.size() == 1 ? ByteString.EMPTY : awaited.last().concat(ByteString.copyFrom(new byte[1]));
    var watch = read.session().watches.add(awaited.first(), end, read.revision(), events -> {
      if (events.stream().anyMatch(event -> awaited.contains(event.getKv().getKey()))) changed.run();
    });
    watch.ended.thenRun(() -> connection.threads.after(TimeLimits.PAUSE, changed)); // The next watch may be refused too.
    return watch;
  }

  /** Sends a linearizable request that any user may send. */
  void probe() throws InterruptedException {
    var request = LeaseRequest.getDefaultInstance();
    connection.call(connection.plan(), (session, limit) -> session.call(Methods.TIME_TO_LIVE, request, limit));
  }

  /**
   * Finds a silent member when no request would. To a waiter or a configuration, it looks like an
   * idle watch. And callers that are interrupted sooner than an attempt ends never see a timeout.
   * Holders need no probe, because they renew. If the client renews a lease, an early renewal is the probe.
   */
  void probeWhileQuiet(BooleanSupplier renewAny) throws InterruptedException {
    for (; !connection.sessions.isClosed; NANOSECONDS.sleep(SECOND)) {
      if (listeners.get() == 0 && !connection.health.isSuspect || now() - connection.health.answeredAt < SECOND) continue;
      connection.health.isSuspect = false;
      try {
        if (!renewAny.getAsBoolean()) probe();
      } catch (LockstepException failure) {
        // A failure has ended the session's watches.
      }
    }
  }

  private long timeLeft(Connection.Plan plan, long since) {
    return Math.max(since, connection.health.answeredAt) + plan.timeout - now();
  }

  /** Notices a cluster that has lost its data, and so issues tokens again. */
  private Answer checked(Answer answer, long least) throws Failure {
    revision.accumulateAndGet(answer.revision(), Math::max);
    if (answer.revision() >= least) return answer;
    // Counting past this client's revision proves nothing: others may have seen more.
    revision.accumulateAndGet(RAISED_REVISION_MIN, Math::max);
    var failure = new Failure(Status.UNKNOWN.withDescription(WENT_BACKWARDS), false);
    connection.sessions.fail(answer.session(), failure);
    throw failure;
  }

  static RequestOp range(RangeRequest.Builder request) {
    return RequestOp.newBuilder().setRequestRange(request).build();
  }

  static RequestOp get(ByteString key) {
    return range(RangeRequest.newBuilder().setKey(key));
  }

  static RequestOp put(PutRequest.Builder request) {
    return RequestOp.newBuilder().setRequestPut(request).build();
  }

  static RequestOp delete(ByteString key, boolean returnsKey) {
    return RequestOp.newBuilder().setRequestDeleteRange(DeleteRangeRequest.newBuilder().setKey(key).setPrevKv(returnsKey)).build();
  }

  /** Starts a transaction that compares the keys' create revisions, which are 0 for a key that does not exist. */
  static TxnRequest.Builder ifCreatedAt(List<ByteString> keys, long revision) {
    var request = TxnRequest.newBuilder();
    for (var key : keys) request.addCompare(Compare.newBuilder().setKey(key).setTarget(Compare.CompareTarget.CREATE).setCreateRevision(revision));
    return request;
  }

  /** UTF-8 has no byte 0xff, so the last byte cannot overflow. */
  static RangeRequest.Builder prefix(String prefix) {
    var key = ByteString.copyFromUtf8(prefix);
    var end = key.toByteArray();
    end[end.length - 1]++;
    return RangeRequest.newBuilder().setKey(key).setRangeEnd(ByteString.copyFrom(end));
  }
}
