package lockstep.client;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.SECOND;

import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import lockstep.wire.KeyValue;
import lockstep.wire.PutRequest;
import lockstep.wire.RangeRequest;

/** An election is a lock whose owner is the leader's value. */
final class Elections {
  private final Requests requests;
  private final Holds holds;

  Elections(Requests requests, Holds holds) {
    this.requests = requests;
    this.holds = holds;
  }

  <E extends Exception> void lead(Claim claim, Work<?, E> work) throws E, InterruptedException {
    requireNonNull(work, "work");
    if (holds.isClosing) throw new ClientClosedException();
    for (Hold hold; (hold = campaign(claim)) != null; ) {
      try {
        runTerm(hold, work);
        hold.release();
        if (!hold.wasSignalled()) return;
      } catch (Throwable failure) {
        // After the signal, any exception is the work's way to stop. And a fenced resource can
        // notice a loss before this client does.
        if (hold.release() == null && !hold.wasSignalled() || failure instanceof Error) {
          Interrupter.passOn(failure);
          throw failure;
        }
      }
      if (Thread.interrupted()) throw new InterruptedException();
    }
  }

  Optional<Leader> leader(String name) throws InterruptedException {
    return oldestContender(name).map(Elections::leaderOf);
  }

  Optional<Leader> requestStepDown(String name) throws InterruptedException {
    var leader = oldestContender(name);
    if (leader.isPresent()) {
      // Writing the key unchanged frees nothing. Its holder sees a version that it did not write.
      var key = leader.get().getKey();
      var rewrite = Requests.put(PutRequest.newBuilder().setKey(key).setIgnoreValue(true).setIgnoreLease(true));
      requests.txn(requests.connection.plan(), Requests.ifCreatedAt(List.of(key), leader.get().getCreateRevision()).addSuccess(rewrite));
    }
    return leader.map(Elections::leaderOf);
  }

  static Optional<Leader> leaderAmong(String name, Collection<KeyValue> queue) {
    return queue.stream().filter(kv -> Claim.contends(name, kv))
        .min(Comparator.comparingLong(KeyValue::getCreateRevision)).map(Elections::leaderOf);
  }

  /**
   * Runs the work on a thread of its own, and waits for its end. On one thread, an interrupt from the
   * program could not be told from the one that ends a term, and {@code future.cancel(true)} would be lost.
   * Here it is passed to the work, and is pending again afterwards.
   */
  private static <E extends Exception> void runTerm(Hold hold, Work<?, E> work) throws E, InterruptedException {
    var cancelled = new CompletableFuture<Void>();
    var term = new FutureTask<>(() -> hold.run(work, cancelled));
    new Thread(term, Thread.currentThread().getName() + "-leader").start();
    try {
      while (true) {
        try {
          term.get();
          return;
        } catch (InterruptedException interrupt) {
          cancelled.complete(null);
        }
      }
    } catch (ExecutionException failed) {
      if (failed.getCause() instanceof Error error) throw error;
      @SuppressWarnings("unchecked") // The work throws only E, an interrupt, or what is unchecked.
      E failure = (E) failed.getCause();
      throw failure;
    } finally {
      if (cancelled.isDone()) Thread.currentThread().interrupt();
    }
  }

  /** Returns null when the client closes. */
  private Hold campaign(Claim claim) throws InterruptedException {
    for (String logged = null; ; ) {
      try {
        return holds.acquire(claim);
      } catch (ClientClosedException closing) {
        return null;
      } catch (UnreachableException | RefusedException failure) {
        if (failure instanceof RefusedException refused && !refused.isQuota) throw refused;
        if (!failure.getMessage().equals(logged)) Report.cannotCampaign(claim.title(), failure);
        logged = failure.getMessage();
        if (failure instanceof RefusedException) NANOSECONDS.sleep(SECOND);
      }
    }
  }

  private Optional<KeyValue> oldestContender(String name) throws InterruptedException {
    var keys = Requests.prefix(Arguments.text("name", name) + "/")
        .setSortTarget(RangeRequest.SortTarget.CREATE).setSortOrder(RangeRequest.SortOrder.ASCEND);
    for (long limit = 1; ; limit *= Contender.WIDER) {
      var queue = requests.run(Requests.range(keys.setLimit(limit))).reply().getResponses(0).getResponseRange();
      var oldest = queue.getKvsList().stream().filter(kv -> Claim.contends(name, kv)).findFirst();
      if (oldest.isPresent() || !queue.getMore()) return oldest;
    }
  }

  private static Leader leaderOf(KeyValue kv) {
    return new Leader(kv.getValue().toStringUtf8(), kv.getCreateRevision());
  }
}
