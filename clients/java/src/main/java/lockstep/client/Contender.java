package lockstep.client;

import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;
import static lockstep.client.Requests.get;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import lockstep.client.Requests.Answer;
import lockstep.wire.KeyValue;
import lockstep.wire.PutRequest;
import lockstep.wire.RangeRequest;
import lockstep.wire.RequestOp;
import lockstep.wire.TxnRequest;

/**
 * etcd's lock recipe. A contender puts a key under NAME/. The key with the lowest create revision
 * holds, and that revision is its token. No key is used twice, so a late release is harmless.
 *
 * <p>A claim of several names joins all queues in one transaction. Any two contenders then have the
 * same order in every queue, so none can wait for each other.
 */
final class Contender {
  /** What a client's contenders have in common. {@code byToken} has those for one lock whose keys exist. */
  record Shared(Requests requests, Leases leases, Map<Long, Contender> byToken) {}

  /**
   * This client's contender directly after this one. The release reads its key, and passes it the
   * answer. That spares it a watch and a read. A null answer tells it to read for itself.
   */
  private record Heir(ByteString key, CompletableFuture<Answer> turn) {}

  /** A read's limit grows by this factor when data or nested locks have filled it. */
  static final int WIDER = 32;
  private static final Heir TOO_LATE = new Heir(null, null);
  /** For this long, a waiter expects its turn from the contender before it in the same client. */
  private static final long WATCH_LOCAL_AFTER = SECOND;
  private static final long LEAVE_MIN = SECOND, LEAVE_MAX = 5 * SECOND;

  final Claim claim;
  final Requests requests;
  Lease lease;
  List<ByteString> keys = List.of();
  long token;
  /** Another client writes the key again to ask for a step-down. */
  volatile boolean isRemoved, isRewritten;
  /** Runs when the lease is gone, and when a holder's key has changed. It must not block. */
  volatile Runnable onChange = () -> {};
  private final Shared shared;
  private final Connection connection;
  private final AtomicReference<Heir> heir = new AtomicReference<>();
  /** A watch continues from the last read, and so misses nothing. */
  private Answer lastRead;
  /** One of these must leave before this contender can hold. They are not known if other keys have filled the read. */
  private List<ByteString> blockers = List.of();
  private long nearestToken;
  /** It is thrown once no contender is ahead. Until then, a holder may yet delete the key. */
  private RefusedException refusal;
  private boolean areBlockersKnown, isFirst, hasUnansweredJoin;
  private long limit;
  private volatile boolean isLeaving;
  private volatile List<Watches.Watch> ownWatches = List.of();

  Contender(Shared shared, Claim claim) {
    this.shared = shared;
    this.requests = shared.requests();
    this.connection = requests.connection;
    this.claim = claim;
    this.limit = claim.depth() + 1;
  }

  /** Returns false if the key or the lease was lost before the grant. Unless it holds, the caller must call leave. */
  boolean acquire(long giveUpAt) throws InterruptedException {
    // A caller that will not wait stays out of the queue, where it would make others look busy.
    if (claim.options().wait == 0 && claim.permits() == 0) noteQueues(requests.run(queues()));
    if (!blockers.isEmpty()) throw new LockBusyException(claim.title());
    if (!join()) return false;
    long dueAt = Long.MAX_VALUE;
    while (true) {
      var state = lease.state;
      if (isRemoved || isRewritten || lease.isGone) return false;
      if (!blockers.isEmpty() && now() >= giveUpAt) throw new LockBusyException(claim.title());
      if (now() >= state.safeUntil()) {
        awaitRenewal(state); // A waiter keeps its position through an outage if its lease survives.
      } else if (!blockers.isEmpty()) {
        if (awaitTurn(giveUpAt)) continue;
      } else if (areBlockersKnown) {
        dueAt = Math.min(dueAt, now()); // The time is fixed, so that slow renewals cannot put the hold off for ever.
        isFirst = lease.freshen(dueAt);
        if (isFirst) return true;
        awaitRenewal(state);
      }
      try {
        noteQueues(look(queues()));
      } catch (UnreachableException outage) {
        if (now() >= giveUpAt) throw outage;
        blockers = List.of();
        areBlockersKnown = false;
      }
    }
  }

  /** Watches a holder's keys until it leaves. When a watch ends, it reads the keys and starts again. */
  void follow() {
    if (isLeaving || isRemoved) return;
    var watches = ownWatches = keys.stream().map(key -> lastRead.session().watches.add(key, ByteString.EMPTY, lastRead.revision(), events -> {
      if (isLeaving) return; // This may be the holder's own release.
      for (var event : events) noteOwn(List.of(event.getKv()));
      onChange.run();
    })).toList();
    if (isLeaving) watches.forEach(Watches.Watch::close);
    CompletableFuture.anyOf(watches.stream().map(watch -> watch.ended).toArray(CompletableFuture<?>[]::new)).thenRun(this::lookLater);
  }

  /** Deletes the keys, and returns whether they are gone. After an outage or an interrupt, that goes on in the background. */
  boolean leave() {
    if (lease == null) return true;
    isLeaving = true;
    ownWatches.forEach(Watches.Watch::close);
    lease.stopRenewing(this);
    shared.byToken().remove(token, this);
    var next = heir.getAndSet(TOO_LATE);
    boolean hasKeys = token != 0 || hasUnansweredJoin, handsOver = next != null && isFirst;
    var release = hasKeys ? delete(handsOver ? next.key() : null) : null;
    if (next != null) next.turn().complete(handsOver ? release : null);
    boolean mayRemain = hasKeys && release == null;
    if (mayRemain) lease.retire();
    lease.free(this);
    if (mayRemain || hasUnansweredJoin) keys.forEach(key -> lease.sweep(key, hasUnansweredJoin));
    return !mayRemain;
  }

  private boolean join() throws InterruptedException {
    int room = connection.sessions.take(now() + connection.settings.timeout()).pipeline.keysPerLease;
    var slot = shared.leases().take(this, claim.options(), room);
    lease = slot.lease();
    for (var state = lease.state; state.id() == 0; state = lease.state) awaitRenewal(state);
    lease.freshen(now());
    long id = lease.state.id();
    var suffix = "/" + Long.toHexString(id) + (slot.number() == 0 ? "" : "-" + slot.number());
    keys = new ArrayList<>();
    for (var name : claim.names()) keys.add(ByteString.copyFromUtf8(name + suffix));
    var request = Requests.ifCreatedAt(keys, 0);
    for (var key : keys) {
      request.addSuccess(Requests.put(PutRequest.newBuilder().setKey(key).setValue(claim.value()).setLease(id))).addFailure(get(key));
    }
    var plan = connection.plan();
    plan.onUnanswered = () -> { // The join may be applied at any later time, even after the release.
      hasUnansweredJoin = true;
      lease.retire();
    };
    try {
      var queues = queues();
      lastRead = requests.txn(plan, request.addAllSuccess(queues).addAllFailure(queues));
    } catch (RefusedException refused) {
      if (!refused.getMessage().endsWith("requested lease not found")) throw refused;
      lease.markGone();
      return false;
    }
    if (lastRead.reply().getSucceeded()) {
      token = lastRead.revision();
    } else { // An earlier attempt has put the keys.
      for (int at = 0; at < keys.size(); at++) {
        for (var kv : lastRead.keys(at)) token = kv.getCreateRevision();
      }
      noteOwnReads();
    }
    noteQueues(lastRead);
    if (claim.isOneLock()) shared.byToken().put(token, this);
    return true;
  }

  private void awaitRenewal(LeaseState seen) throws InterruptedException {
    lease.freshen(now());
    if (!Clock.await(seen.replaced(), now() + connection.settings.timeout())) throw connection.health.unreachable();
    var refused = lease.state.refusal();
    if (refused != null) throw new RefusedException(refused.getMessage(), refused.isQuota);
  }

  /** Waits until the queue may have changed. Returns true after a hand-over. */
  private boolean awaitTurn(long giveUpAt) throws InterruptedException {
    var turn = new CompletableFuture<Answer>();
    onChange = () -> turn.complete(null);
    if (lease.isGone) return false;
    var before = shared.byToken().get(nearestToken);
    var self = new Heir(keys.get(0), turn);
    // A bridge can replace a key by another one with the same create revision.
    boolean isHeir = before != null && claim.isOneLock() && refusal == null && before.keys.equals(blockers)
        && before.heir.updateAndGet(last -> last == TOO_LATE ? last : self) == self;
    requests.listeners.incrementAndGet();
    try {
      if (!isHeir || !Clock.await(turn, Math.min(now() + WATCH_LOCAL_AFTER, giveUpAt))) {
        var watches = new ArrayList<>(List.of(requests.watch(lastRead, blockers, onChange)));
        for (var key : keys) watches.add(requests.watch(lastRead, List.of(key), onChange));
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
    blockers = List.of();
    return true;
  }

  private void lookLater() {
    ownWatches.forEach(Watches.Watch::close);
    connection.threads.after(TimeLimits.PAUSE, () -> connection.threads.chore(() -> {
      if (isLeaving) return;
      try {
        look(List.of());
        onChange.run();
        follow();
      } catch (LockstepException failure) {
        lookLater();
      }
    }));
  }

  /** Returns null if the deletion was not confirmed. */
  private Answer delete(ByteString heirsKey) {
    var request = TxnRequest.newBuilder();
    for (var key : keys) request.addSuccess(Requests.delete(key, true));
    if (heirsKey != null) request.addSuccess(get(heirsKey));
    var isRepeated = new AtomicBoolean();
    var plan = connection.plan();
    plan.timeout = Math.clamp(lease.state.expiresAt() - now(), LEAVE_MIN, LEAVE_MAX);
    plan.onUnanswered = () -> isRepeated.set(true);
    boolean isInterrupted = Thread.interrupted(); // Interrupted work must still release.
    try {
      var release = requests.txn(plan, request);
      // A second attempt may find the first one's deletion.
      for (int at = 0; at < keys.size() && !isRepeated.get(); at++) {
        noteOwn(release.reply().getResponses(at).getResponseDeleteRange().getPrevKvsList());
      }
      return release;
    } catch (LockstepException | InterruptedException failure) {
      isInterrupted |= failure instanceof InterruptedException;
      return null;
    } finally {
      if (isInterrupted) Thread.currentThread().interrupt();
    }
  }

  /** Reads the keys, and runs the others at the same revision. */
  private Answer look(List<RequestOp> others) throws InterruptedException {
    lastRead = requests.run(Stream.concat(keys.stream().map(Requests::get), others.stream()).toList());
    if (!isLeaving) noteOwnReads(); // Otherwise, the read may have come after the holder's own release.
    return lastRead;
  }

  private void noteOwnReads() {
    for (int at = 0; at < keys.size(); at++) noteOwn(lastRead.keys(at));
  }

  /** Takes one of the contender's keys from a read or an event. A deletion has no create revision. */
  private void noteOwn(List<KeyValue> own) {
    if (own.isEmpty() || own.get(0).getCreateRevision() != token) isRemoved = true;
    else if (own.get(0).getVersion() > 1) isRewritten = true;
  }

  private List<RequestOp> queues() {
    var reads = new ArrayList<RequestOp>();
    for (var name : claim.names()) {
      reads.add(Requests.range(Requests.prefix(name + "/").setSortTarget(RangeRequest.SortTarget.CREATE)
          .setSortOrder(RangeRequest.SortOrder.DESCEND).setLimit(limit).setMaxCreateRevision(token)));
    }
    return reads;
  }

  /** Finds the blockers in an answer that ends with the queues. */
  private void noteQueues(Answer read) {
    blockers = List.of();
    refusal = null;
    int at = read.reply().getResponsesCount() - claim.names().size();
    for (var name : claim.names()) {
      var queue = read.reply().getResponses(at++).getResponseRange();
      var before = queue.getKvsList().stream().filter(kv -> token == 0 || kv.getCreateRevision() < token).toList();
      before.stream().filter(Claim::isData).findAny().ifPresent(kv -> refusal = Claim.blockedByData(name, kv));
      var older = before.stream().filter(kv -> Claim.contends(name, kv)).limit(claim.depth()).toList();
      areBlockersKnown = older.size() == claim.depth() || !queue.getMore();
      if (!areBlockersKnown) {
        limit = Math.min(limit * WIDER, Integer.MAX_VALUE);
        return;
      }
      if (claim.isBlockedBy(older)) {
        blockers = older.stream().map(KeyValue::getKey).toList();
        nearestToken = older.get(0).getCreateRevision();
        return;
      }
    }
    if (refusal != null) throw refusal;
  }
}
