package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RangeRequest;
import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * Fenced locks, leader election and watched configuration for programs that use a Lockstep cluster.
 * The client renews its leases, fails over between members, and signals a holder before its lock can
 * expire. A name is the same lock in every Lockstep client. Create one, and share it between threads.
 */
public final class LockstepClient implements AutoCloseable {
  /** The settings of a client. */
  public static final class Builder {
    private String endpoints = "127.0.0.1:2379", secret, user, password;
    private ChannelCredentials tls;
    private long timeout = 10 * SECOND, grace = 5 * SECOND;
    private Tracer tracer;

    private Builder() {}

    /** Sets the members' etcd addresses, as host:port or https://host:port. One string may list several with commas. */
    public Builder endpoints(String... endpoints) {
      for (var endpoint : endpoints) requireNonNull(endpoint, "endpoints");
      this.endpoints = String.join(",", endpoints);
      return this;
    }

    /** Turns TLS on, with {@link TlsChannelCredentials}. Without this, https:// trusts the JVM's CAs. */
    public Builder tls(ChannelCredentials tls) {
      Arguments.require(requireNonNull(tls, "tls") instanceof TlsChannelCredentials, "tls must come from TlsChannelCredentials");
      this.tls = tls;
      return this;
    }

    /** Sets a tenant's secret. Lock names then begin with the tenant's prefix. */
    public Builder secret(String secret) {
      this.secret = requireNonNull(secret, "secret").strip();
      Arguments.require(this.secret.matches("lst_[\\da-f]{40}"), "secret must be as `lockstep tenant add` prints it");
      return this;
    }

    /** Sets an etcd user, who must be able to read and write the prefix NAME/ of each lock. */
    public Builder user(String user, String password) {
      this.user = Arguments.text("user", user);
      this.password = Arguments.text("password", password);
      return this;
    }

    /** Sets how long a request keeps trying members. Default: 10 seconds. */
    public Builder timeout(Duration timeout) {
      this.timeout = Arguments.nanos("timeout", timeout, 100);
      return this;
    }

    /** Sets how long a hold is still renewed after its holder was asked to stop. Default: 5 seconds. */
    public Builder grace(Duration grace) {
      this.grace = Arguments.nanos("grace", grace, 0);
      return this;
    }

    /** Records each wait and each hold as a span, for example with an {@link OpenTelemetryTracer}. */
    public Builder tracer(Tracer tracer) {
      this.tracer = requireNonNull(tracer, "tracer");
      return this;
    }

    /** Returns a client once a member with a quorum has answered. */
    public LockstepClient connect() throws InterruptedException {
      Arguments.require(secret == null || user == null, "Give a secret or a user, not both");
      var settings = new Connection.Settings(Endpoint.parseAll(endpoints, tls), secret, user, password, timeout, grace);
      var requests = new Requests(new Connection(settings));
      try {
        requests.probe();
      } catch (RuntimeException | InterruptedException failure) {
        requests.connection.close();
        throw failure;
      }
      requests.connection.threads.start(requests::probeWhileQuiet);
      return new LockstepClient(requests, tracer);
    }
  }

  private final Requests requests;
  private final Threads threads;
  private final Contender.Shared shared;
  private final Tracer tracer;
  /** How to stop each wait, hold and configuration, by the future of its end. Its monitor guards {@code isClosing}. */
  private final Map<CompletableFuture<Void>, Runnable> running = new ConcurrentHashMap<>();
  private final CompletableFuture<Void> closed = new CompletableFuture<>();
  private volatile boolean isClosing;

  private LockstepClient(Requests requests, Tracer tracer) {
    this.requests = requests;
    this.threads = requests.connection.threads;
    this.shared = new Contender.Shared(requests, new Leases(requests), new ConcurrentHashMap<>());
    this.tracer = tracer;
  }

  /** Returns a builder whose only endpoint is 127.0.0.1:2379. */
  public static Builder builder() {
    return new Builder();
  }

  /** Like {@link #withLock(String, LockOptions, Work)}, with the default options. */
  public <T, E extends Exception> T withLock(String name, Work<T, E> work) throws E, InterruptedException {
    return withLock(name, LockOptions.defaults(), work);
  }

  /**
   * Waits for the lock, runs the work on this thread, and releases the lock. Locks are not re-entrant.
   *
   * @throws LockBusyException if the wait has run out. The work did not run.
   * @throws LockLostException if the hold has not lasted until the work ended. It has the work's exception as suppressed.
   */
  public <T, E extends Exception> T withLock(String name, LockOptions options, Work<T, E> work) throws E, InterruptedException {
    requireNonNull(work, "work");
    var hold = acquire(name, options, false);
    T result;
    try {
      result = hold.run(work);
    } catch (Throwable failure) {
      var loss = hold.release();
      if (loss == null || failure instanceof Error) throw failure;
      loss.addSuppressed(failure);
      throw loss;
    }
    hold.close();
    return result;
  }

  /** Like {@link #lock(String, LockOptions)}, with the default options. */
  public Hold lock(String name) throws InterruptedException {
    return lock(name, LockOptions.defaults());
  }

  /**
   * Waits for the lock. Waiters are served in order of arrival. The lock is renewed until the hold is
   * closed. A loss interrupts no thread, so check {@link Hold#isSignalled}.
   */
  public Hold lock(String name, LockOptions options) throws InterruptedException {
    return acquire(name, options, false);
  }

  /** Like {@link #tryLock(String, LockOptions)}, with the default options. */
  public Optional<Hold> tryLock(String name) throws InterruptedException {
    return tryLock(name, LockOptions.defaults());
  }

  /** Like {@link #lock(String, LockOptions)}, but returns nothing if the lock is taken. It waits only if the options set a wait. */
  public Optional<Hold> tryLock(String name, LockOptions options) throws InterruptedException {
    boolean hasWait = requireNonNull(options, "options").wait != LockOptions.FOREVER;
    try {
      return Optional.of(lock(name, hasWait ? options : options.withWait(Duration.ZERO)));
    } catch (LockBusyException busy) {
      return Optional.empty();
    }
  }

  /**
   * Runs the work on this thread in each term as leader. The work must end when it is interrupted,
   * and this method then campaigns again. It ends when the work ends by itself, when the client
   * closes, or when the program interrupts this thread. In an outage, it logs errors and keeps trying.
   */
  public <E extends Exception> void lead(String name, LockOptions options, Work<?, E> work) throws E, InterruptedException {
    requireNonNull(work, "work");
    Arguments.require(requireNonNull(options, "options").wait == LockOptions.FOREVER, "lead takes no wait; interrupt it instead");
    if (isClosing) throw new ClientClosedException();
    for (Hold hold; (hold = campaign(name, options)) != null; ) {
      try {
        hold.run(work);
        hold.release();
        if (!hold.wasSignalled()) return;
      } catch (Throwable failure) {
        // After the signal, any exception is the work's way to stop. And a fenced resource can
        // notice a loss before this client does.
        boolean isLost = hold.release() != null;
        boolean wasStopped = hold.wasSignalled() || isLost && !(failure instanceof InterruptedException);
        if (!wasStopped || failure instanceof Error) throw failure;
      }
    }
  }

  /** Returns the current leader of an election. */
  public Optional<Leader> leader(String name) throws InterruptedException {
    return oldestContender(name).map(LockstepClient::leaderOf);
  }

  /** Asks the current leader to stop its work and release, and returns that leader. */
  public Optional<Leader> requestStepDown(String name) throws InterruptedException {
    var leader = oldestContender(name);
    if (leader.isPresent()) {
      // Writing the key unchanged frees nothing. Its holder sees a version that it did not write.
      var key = leader.get().getKey();
      var rewrite = Requests.put(PutRequest.newBuilder().setKey(key).setIgnoreValue(true).setIgnoreLease(true));
      requests.txn(requests.connection.plan(), Requests.ifCreatedAt(key, leader.get().getCreateRevision()).addSuccess(rewrite));
    }
    return leader.map(LockstepClient::leaderOf);
  }

  /** Returns a key's value from a linearizable read. */
  public Optional<byte[]> get(String key) throws InterruptedException {
    var found = requests.run(Requests.get(Arguments.bytes("key", key))).keys(0);
    return found.stream().findFirst().map(KeyValue::getValue).map(ByteString::toByteArray);
  }

  /**
   * Reads the keys under a prefix, and follows them until the configuration or the client is closed.
   *
   * @param parse makes the value from the keys, whose names lack the prefix. If its first call throws,
   *     so does this method. Later calls run in the background, and an exception there keeps the last value.
   */
  public <T> Config<T> config(String prefix, Function<Map<String, byte[]>, T> parse) throws InterruptedException {
    var config = new Config<>(requests, Arguments.text("prefix", prefix), requireNonNull(parse, "parse"));
    track(config.closed, config::close);
    config.start();
    return config;
  }

  /**
   * Ends all waits, and asks the holders to finish. It waits for their releases, but not much longer
   * than the grace. It frees no lock under running work: such a lock is left to expire.
   */
  @Override
  public void close() {
    synchronized (running) {
      if (!isClosing) threads.start(this::finishClosing);
      isClosing = true;
    }
    running.values().forEach(Runnable::run);
    boolean isInterrupted = Thread.interrupted();
    try {
      Clock.await(closed, now() + requests.connection.settings.grace() + 2 * SECOND);
    } catch (InterruptedException interrupt) {
      isInterrupted = true;
    }
    if (isInterrupted) Thread.currentThread().interrupt();
  }

  private void finishClosing() throws InterruptedException {
    List<CompletableFuture<Void>> ends;
    synchronized (running) {
      ends = List.copyOf(running.keySet());
    }
    ends.forEach(CompletableFuture::join);
    shared.leases().close();
    requests.connection.close();
    closed.complete(null);
  }

  private void track(CompletableFuture<Void> end, Runnable stop) {
    synchronized (running) {
      if (isClosing) throw new ClientClosedException();
      running.put(end, stop);
    }
    end.thenRun(() -> running.remove(end));
  }

  /** Returns null when the client closes. */
  private Hold campaign(String name, LockOptions options) throws InterruptedException {
    while (true) {
      try {
        return acquire(name, options, true);
      } catch (ClientClosedException closing) {
        return null;
      } catch (UnreachableException outage) {
        Report.cannotCampaign(name, outage);
      }
    }
  }

  private Hold acquire(String name, LockOptions options, boolean isTerm) throws InterruptedException {
    Arguments.text("name", name);
    Arguments.require(requireNonNull(options, "options").margin <= options.ttl - SECOND / 2, "margin must be at least 500 ms below ttl");
    var report = new Report(tracer, name, isTerm, options.wait == 0);
    var interrupter = new Interrupter();
    var left = new CompletableFuture<Void>();
    track(left, interrupter::interrupt);
    var contender = new Contender(shared, name, options);
    try {
      report.waiting();
      // A contender that loses its key or its lease joins again at the tail.
      for (long giveUpAt = now() + options.wait; !contender.acquire(giveUpAt); contender = new Contender(shared, name, options)) {
        contender.leave();
      }
      if (interrupter.end()) throw new ClientClosedException();
      report.granted(contender.token);
    } catch (Throwable failure) {
      boolean isClosed = interrupter.end();
      abandon(contender, left);
      report.gaveUp(isClosed ? new ClientClosedException() : failure);
      if (isClosed) throw new ClientClosedException();
      throw failure;
    }
    var hold = new Hold(contender, report, isTerm);
    hold.start();
    Runnable stop = () -> hold.askToStop(LockLostException.Reason.CLOSED);
    running.put(left, stop);
    if (isClosing) stop.run();
    hold.left.thenRun(() -> left.complete(null));
    return hold;
  }

  /** The process may exit after the exception, so the waiter gets a moment to leave the queue. */
  private void abandon(Contender contender, CompletableFuture<Void> left) {
    threads.start(() -> {
      contender.leave();
      left.complete(null);
    });
    try {
      Clock.await(left, now() + SECOND);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  private Optional<KeyValue> oldestContender(String name) throws InterruptedException {
    var keys = Requests.prefix(Arguments.text("name", name) + "/")
        .setSortTarget(RangeRequest.SortTarget.CREATE).setSortOrder(RangeRequest.SortOrder.ASCEND);
    for (long limit = 1; ; limit *= Contender.WIDER) {
      var queue = requests.run(Requests.range(keys.setLimit(limit))).reply().getResponses(0).getResponseRange();
      var oldest = queue.getKvsList().stream().filter(kv -> !Contender.isNested(name, kv)).findFirst();
      if (oldest.isPresent() || !queue.getMore()) return oldest;
    }
  }

  private static Leader leaderOf(KeyValue kv) {
    return new Leader(kv.getValue().toStringUtf8(), kv.getCreateRevision());
  }
}
