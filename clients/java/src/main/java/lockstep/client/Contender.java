package lockstep.client;

import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;
import static lockstep.client.Requests.get;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import lockstep.client.Requests.Answer;

/**
 * etcd's lock recipe. A contender puts a key under NAME/. The key with the lowest create revision
 * holds, and that revision is its token. No key is used twice, so a late release is harmless.
 */
final class Contender {
  /** What a client's contenders have in common. {@code byToken} has those whose keys exist. */
  record Shared(Requests requests, Leases leases, Map<Long, Contender> byToken) {}

  /**
   * This client's contender directly after this one. The release reads its key, and passes it the
   * answer. That spares it a watch and a read. A null answer tells it to read for itself.
   */
  private record Heir(ByteString key, CompletableFuture<Answer> turn) {}

  /** A read's limit grows by this factor when the keys of nested locks have filled it. */
  static final int WIDER = 32;
  private static final Heir TOO_LATE = new Heir(null, null);
  /** For this long, a waiter expects its turn from the contender before it in the same client. */
  private static final long WATCH_LOCAL_AFTER = SECOND;
  private static final long LEAVE_MIN = SECOND, LEAVE_MAX = 5 * SECOND;
  private static final Pattern LEASE_IN_KEY = Pattern.compile("/([\\da-f]{1,16})(?:-\\d{1,9})?\\z");

  final String name;
  final Requests requests;
  Lease lease;
  ByteString key;
  long token;
  /** Another client writes the key again to ask for a step-down. */
  volatile boolean isRemoved, isRewritten;
  /** Runs when the lease is gone, and when a holder's key has changed. It must not block. */
  volatile Runnable onChange = () -> {};
  private final Shared shared;
  private final Connection connection;
  private final LockOptions options;
  private final AtomicReference<Heir> heir = new AtomicReference<>();
  /** A watch continues from the last read, and so misses nothing. */
  private Answer lastRead;
  /** The contender before this one. It is not known if other keys have filled the read. */
  private KeyValue older;
  private boolean isOlderKnown, isFirst, hasUnansweredJoin;
  private long limit = 2;
  private volatile boolean isLeaving;
  private volatile Watches.Watch ownWatch;

  Contender(Shared shared, String name, LockOptions options) {
    this.shared = shared;
    this.requests = shared.requests();
    this.connection = requests.connection;
    this.name = name;
    this.options = options;
  }

  /** Returns false if the key or the lease was lost before the grant. Unless it holds, the caller must call leave. */
  boolean acquire(long giveUpAt) throws InterruptedException {
    // A caller that will not wait stays out of the queue, where it would make others look busy.
    if (options.wait == 0) noteQueue(requests.run(queue()));
    if (older != null) throw new LockBusyException(name);
    if (!join()) return false;
    long dueAt = Long.MAX_VALUE;
    while (true) {
      var state = lease.state;
      if (isRemoved || isRewritten || lease.isGone) return false;
      if (older != null && now() >= giveUpAt) throw new LockBusyException(name);
      if (now() >= state.safeUntil()) {
        awaitRenewal(state); // A waiter keeps its position through an outage if its lease survives.
      } else if (older != null) {
        if (awaitTurn(giveUpAt)) continue;
      } else if (isOlderKnown) {
        dueAt = Math.min(dueAt, now()); // The time is fixed, so that slow renewals cannot put the hold off for ever.
        isFirst = lease.freshen(dueAt);
        if (isFirst) return true;
        awaitRenewal(state);
      }
      try {
        noteQueue(look(get(key), queue()));
      } catch (UnreachableException outage) {
        if (now() >= giveUpAt) throw outage;
        older = null;
        isOlderKnown = false;
      }
    }
  }

  /** Watches a holder's key until it leaves. When a watch ends, it reads the key and starts another. */
  void follow() {
    if (isLeaving || isRemoved) return;
    var watch = ownWatch = lastRead.session().watches.add(key, ByteString.EMPTY, lastRead.revision(), events -> {
      if (isLeaving) return; // This may be the holder's own release.
      for (var event : events) noteOwn(List.of(event.getKv()));
      onChange.run();
    });
    if (isLeaving) watch.close();
    watch.ended.thenRun(this::lookLater);
  }

  /** Deletes the key, and returns whether it is gone. After an outage or an interrupt, that goes on in the background. */
  boolean leave() {
    if (lease == null) return true;
    isLeaving = true;
    if (ownWatch != null) ownWatch.close();
    lease.stopRenewing(this);
    shared.byToken().remove(token, this);
    var next = heir.getAndSet(TOO_LATE);
    boolean hasKey = token != 0 || hasUnansweredJoin, handsOver = next != null && isFirst;
    var release = hasKey ? delete(handsOver ? next.key() : null) : null;
    if (next != null) next.turn().complete(handsOver ? release : null);
    boolean mayRemain = hasKey && release == null;
    if (mayRemain) lease.retire();
    lease.free(this);
    if (mayRemain || hasUnansweredJoin) lease.sweep(key, hasUnansweredJoin);
    return !mayRemain;
  }

  /** A contender of a lock such as NAME/7 has a key further down, named after its lease. All other keys contend for NAME. */
  static boolean isNested(String name, KeyValue kv) {
    var match = LEASE_IN_KEY.matcher(kv.getKey().toStringUtf8());
    return match.find(name.length() + 1) && kv.getLease() != 0 && Long.parseUnsignedLong(match.group(1), 16) == kv.getLease();
  }

  private boolean join() throws InterruptedException {
    int room = connection.session(now() + connection.settings.timeout()).pipeline.keysPerLease;
    var slot = shared.leases().take(this, options, room);
    lease = slot.lease();
    for (var state = lease.state; state.id() == 0; state = lease.state) awaitRenewal(state);
    lease.freshen(now());
    long id = lease.state.id();
    key = ByteString.copyFromUtf8(name + "/" + Long.toHexString(id) + (slot.number() == 0 ? "" : "-" + slot.number()));
    var put = Requests.put(PutRequest.newBuilder().setKey(key).setValue(ByteString.copyFromUtf8(options.owner)).setLease(id));
    var plan = connection.plan();
    plan.onUnanswered = () -> { // The join may be applied at any later time, even after the release.
      hasUnansweredJoin = true;
      lease.retire();
    };
    try {
      var queue = queue();
      lastRead = requests.txn(plan, Requests.ifCreatedAt(key, 0).addSuccess(put).addSuccess(queue).addFailure(get(key)).addFailure(queue));
    } catch (RefusedException refused) {
      if (!refused.getMessage().endsWith("requested lease not found")) throw refused;
      lease.markGone();
      return false;
    }
    if (lastRead.reply().getSucceeded()) {
      token = lastRead.revision();
    } else { // An earlier attempt has put the key.
      token = lastRead.keys(0).get(0).getCreateRevision();
      noteOwn(lastRead.keys(0));
    }
    noteQueue(lastRead);
    shared.byToken().put(token, this);
    return true;
  }

  private void awaitRenewal(Lease.State seen) throws InterruptedException {
    lease.freshen(now());
    if (!Clock.await(seen.replaced(), now() + connection.settings.timeout())) throw connection.unreachable();
    var refusal = lease.state.refusal();
    if (refusal != null) throw new RefusedException(refusal);
  }

  /** Waits until the queue may have changed. Returns true after a hand-over. */
  private boolean awaitTurn(long giveUpAt) throws InterruptedException {
    var turn = new CompletableFuture<Answer>();
    onChange = () -> turn.complete(null);
    if (lease.isGone) return false;
    var before = shared.byToken().get(older.getCreateRevision());
    var self = new Heir(key, turn);
    boolean isHeir = before != null && before.heir.updateAndGet(last -> last == TOO_LATE ? last : self) == self;
    requests.listeners.incrementAndGet();
    try {
      if (!isHeir || !Clock.await(turn, Math.min(now() + WATCH_LOCAL_AFTER, giveUpAt))) {
        var watches = List.of(requests.watch(lastRead, older.getKey(), onChange), requests.watch(lastRead, key, onChange));
        try {
          Clock.await(turn, giveUpAt);
        } finally {
          watches.forEach(Watches.Watch::close);
        }
      }
    } finally {
      requests.listeners.decrementAndGet();
    }
    var release = turn.getNow(null);
    if (release == null) return false;
    lastRead = release;
    noteOwn(release.keys(1));
    older = null;
    return true;
  }

  private void lookLater() {
    ownWatch.close();
    connection.threads.after(Connection.PAUSE, () -> connection.threads.chore(() -> {
      if (isLeaving) return;
      try {
        look(get(key));
        onChange.run();
        follow();
      } catch (LockstepException failure) {
        lookLater();
      }
    }));
  }

  /** Returns null if the deletion was not confirmed. */
  private Answer delete(ByteString heirsKey) {
    var request = TxnRequest.newBuilder().addSuccess(Requests.delete(key, true));
    if (heirsKey != null) request.addSuccess(get(heirsKey));
    var isRepeated = new AtomicBoolean();
    var plan = connection.plan();
    plan.timeout = Math.min(Math.max(lease.state.expiresAt() - now(), LEAVE_MIN), LEAVE_MAX);
    plan.onUnanswered = () -> isRepeated.set(true);
    boolean isInterrupted = Thread.interrupted(); // Interrupted work must still release.
    try {
      var release = requests.txn(plan, request);
      // A second attempt may find the first one's deletion.
      if (!isRepeated.get()) noteOwn(release.reply().getResponses(0).getResponseDeleteRange().getPrevKvsList());
      return release;
    } catch (LockstepException | InterruptedException failure) {
      isInterrupted |= failure instanceof InterruptedException;
      return null;
    } finally {
      if (isInterrupted) Thread.currentThread().interrupt();
    }
  }

  /** The first operation reads the contender's key. */
  private Answer look(RequestOp... operations) throws InterruptedException {
    lastRead = requests.run(operations);
    if (!isLeaving) noteOwn(lastRead.keys(0)); // Otherwise, the read may have come after the holder's own release.
    return lastRead;
  }

  /** Takes the contender's key from a read or an event. A deletion has no create revision. */
  private void noteOwn(List<KeyValue> own) {
    if (own.isEmpty() || own.get(0).getCreateRevision() != token) isRemoved = true;
    else if (own.get(0).getVersion() > 1) isRewritten = true;
  }

  private RequestOp queue() {
    return Requests.range(Requests.prefix(name + "/").setSortTarget(RangeRequest.SortTarget.CREATE)
        .setSortOrder(RangeRequest.SortOrder.DESCEND).setLimit(limit).setMaxCreateRevision(token));
  }

  private void noteQueue(Answer read) {
    var queue = read.reply().getResponses(read.reply().getResponsesCount() - 1).getResponseRange();
    older = queue.getKvsList().stream()
        .filter(kv -> (token == 0 || kv.getCreateRevision() < token) && !isNested(name, kv)).findFirst().orElse(null);
    isOlderKnown = older != null || !queue.getMore();
    if (!isOlderKnown) limit = Math.min(limit * WIDER, Integer.MAX_VALUE);
  }
}
