package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.SECOND;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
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
    private Tls tls;
    private long timeout = 10 * SECOND, grace = 5 * SECOND;
    private Tracer tracer;

    private Builder() {}

    /** Sets the members' etcd addresses, as host:port or https://host:port. One string may list several with commas. */
    public Builder endpoints(String... endpoints) {
      for (var endpoint : endpoints) requireNonNull(endpoint, "endpoints");
      this.endpoints = String.join(",", endpoints);
      return this;
    }

    /** Turns TLS on. Without this, https:// trusts the JVM's CAs. */
    public Builder tls(Tls tls) {
      this.tls = requireNonNull(tls, "tls");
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

    /** Returns a client at once, even while the cluster is down. It connects on first use. */
    public LockstepClient build() {
      Arguments.require(secret == null || user == null, "Give a secret or a user, not both");
      var settings = new Connection.Settings(Endpoint.parseAll(endpoints, tls), secret, user, password, timeout, grace);
      return new LockstepClient(new Requests(new Connection(settings)), tracer);
    }

    /** Returns a client once a member with a quorum has answered. */
    public LockstepClient connect() throws InterruptedException {
      var client = build();
      try {
        client.requests.probe();
        return client;
      } catch (RuntimeException | InterruptedException failure) {
        client.close();
        throw failure;
      }
    }
  }

  private final Requests requests;
  private final Holds holds;
  private final Elections elections;
  private final Keys keys;
  private final AtomicBoolean isStatusWanted = new AtomicBoolean();

  private LockstepClient(Requests requests, Tracer tracer) {
    this.requests = requests;
    var leases = new Leases(requests);
    this.holds = new Holds(requests, leases, tracer);
    this.elections = new Elections(requests, holds);
    this.keys = new Keys(requests);
    requests.connection.threads.start(() -> requests.probeWhileQuiet(leases::renewAny));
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
    return holds.with(Claim.lock(name, options), work);
  }

  /**
   * Like {@link #withLock(String, LockOptions, Work)} for up to 40 names. It takes all or none, as one
   * hold with one token. Callers cannot deadlock, in whatever order they list the names.
   */
  public <T, E extends Exception> T withLocks(Collection<String> names, LockOptions options, Work<T, E> work) throws E, InterruptedException {
    return holds.with(Claim.locks(names, options), work);
  }

  /**
   * Like {@link #withLock(String, LockOptions, Work)} for one of so many permits. All callers must pass
   * the same number. Holders have different tokens, so protect their writes with {@link Hold#commit}.
   */
  public <T, E extends Exception> T withSemaphore(String name, int permits, LockOptions options, Work<T, E> work)
      throws E, InterruptedException {
    return holds.with(Claim.semaphore(name, permits, options), work);
  }

  /** Like {@link #lock(String, LockOptions)} for one of so many permits. */
  public Hold semaphore(String name, int permits, LockOptions options) throws InterruptedException {
    return holds.acquire(Claim.semaphore(name, permits, options));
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
    return holds.acquire(Claim.lock(name, options));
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
   * Runs the work in each term as leader, on a new thread, while this thread waits. The work must end when
   * it is interrupted, and this method then campaigns again. It ends when the work ends by itself, when the
   * client closes, or when the program interrupts this thread, which also interrupts the work.
   * While the cluster is unreachable or full, it logs why and keeps trying.
   */
  public <E extends Exception> void lead(String name, LockOptions options, Work<?, E> work) throws E, InterruptedException {
    elections.lead(Claim.term(name, options), work);
  }

  /** Returns the current leader of an election. */
  public Optional<Leader> leader(String name) throws InterruptedException {
    return elections.leader(name);
  }

  /**
   * Follows an election until the result or the client is closed. It returns at once, and waits out an outage.
   * The listener gets the current leader, and then each change. Before its first call, the value is empty.
   */
  public Config<Optional<Leader>> leaders(String name, Consumer<? super Optional<Leader>> listener) {
    var leaders = new Config<Optional<Leader>>(requests, Arguments.text("name", name) + "/", Optional.empty(), queue -> {
      var leader = Elections.leaderAmong(name, queue);
      return new Config.Input<>(leader, () -> leader);
    });
    leaders.onChange(listener);
    tracked(leaders).startInBackground();
    return leaders;
  }

  /** Asks the current leader to stop its work and release, and returns that leader. */
  public Optional<Leader> requestStepDown(String name) throws InterruptedException {
    return elections.requestStepDown(name);
  }

  /** Like {@link #schedule(String, JobOptions, LockOptions, JobWork)}, with the default options. */
  public void schedule(String name, JobOptions job, JobWork work) throws InterruptedException {
    schedule(name, job, LockOptions.defaults(), work);
  }

  /**
   * Runs the work for each due time, on one of all instances that make this call, under the lock {@code name}.
   * It runs on another thread, while this thread waits. An exception or an Error is logged, and the run is
   * tried again. If its holder is lost or stops, another instance repeats it.
   *
   * <p>The call waits out an outage. It ends when the client closes, or when the program interrupts this
   * thread, which also interrupts the work.
   *
   * @throws IllegalArgumentException if the schedule is wrong. The cluster checks it, once it is reached.
   * @throws RefusedException if the cluster is too old for jobs, or is etcd
   */
  public void schedule(String name, JobOptions job, LockOptions options, JobWork work) throws InterruptedException {
    var recipe = new Recipe(this, requests, holds, "job", name, options);
    recipe.run(new ScheduledJob(recipe, job, work));
  }

  /** Like {@link #startJob(String, JobOptions, LockOptions, JobWork)}, with the default options. */
  public Worker startJob(String name, JobOptions job, JobWork work) {
    return startJob(name, job, LockOptions.defaults(), work);
  }

  /** Like {@link #schedule(String, JobOptions, LockOptions, JobWork)}, but returns at once. The work runs on a virtual thread. */
  public Worker startJob(String name, JobOptions job, LockOptions options, JobWork work) {
    var recipe = new Recipe(this, requests, holds, "job", name, options);
    return recipe.start(new ScheduledJob(recipe, job, work));
  }

  /** Like {@link #share(String, GroupOptions, LockOptions, PartitionWork)}, with the default options. */
  public void share(String name, GroupOptions group, PartitionWork work) throws InterruptedException {
    share(name, group, LockOptions.defaults(), work);
  }

  /**
   * Spreads the partitions evenly over all instances that make this call, and runs the work on a thread
   * for each partition of this one. When a partition moves, its work has the grace to finish. Work that
   * ends earlier runs again after a pause, and what it throws is logged, and can move the partition. The call ends as
   * {@link #schedule(String, JobOptions, LockOptions, JobWork)} does, once all work has ended.
   *
   * @throws RefusedException if live instances have another number of partitions
   */
  public void share(String name, GroupOptions group, LockOptions options, PartitionWork work) throws InterruptedException {
    var recipe = new Recipe(this, requests, holds, "group", name, options);
    recipe.run(new SharedWork(recipe, group, work));
  }

  /** Like {@link #startGroup(String, GroupOptions, LockOptions, PartitionWork)}, with the default options. */
  public Worker startGroup(String name, GroupOptions group, PartitionWork work) {
    return startGroup(name, group, LockOptions.defaults(), work);
  }

  /** Like {@link #share(String, GroupOptions, LockOptions, PartitionWork)}, but returns at once. */
  public Worker startGroup(String name, GroupOptions group, LockOptions options, PartitionWork work) {
    var recipe = new Recipe(this, requests, holds, "group", name, options);
    return recipe.start(new SharedWork(recipe, group, work));
  }

  /** Returns the live instances of a group, in the order of their ids. */
  public List<Instance> instances(String name) throws InterruptedException {
    var prefix = Instances.prefixOf(name);
    return Instances.in(prefix, list(prefix));
  }

  /** Like {@link #instances}, as a value that stays current. See {@link #config(String, Function)}. */
  public Config<List<Instance>> watchInstances(String name) throws InterruptedException {
    var prefix = Instances.prefixOf(name);
    return config(prefix, keys -> Instances.in(prefix, keys));
  }

  /** Returns a key's value from a linearizable read. */
  public Optional<byte[]> get(String key) throws InterruptedException {
    return entry(key).map(Entry::value);
  }

  /** Like {@link #get}, with the revision that {@link #putIf} and {@link #deleteIf} take. */
  public Optional<Entry> entry(String key) throws InterruptedException {
    return keys.entry(key);
  }

  /** Returns the keys that begin with a prefix, in the order of their bytes, from one linearizable read. */
  public List<Entry> list(String prefix) throws InterruptedException {
    return keys.list(prefix);
  }

  /**
   * Sets a key, and returns its new revision.
   *
   * @throws UnknownOutcomeException if the request was sent and not answered. It is not repeated.
   */
  public long put(String key, byte[] value) throws InterruptedException {
    return keys.put(Write.put(key, value), null);
  }

  /** Like {@link #put(String, byte[])}, with UTF-8 text. */
  public long put(String key, String value) throws InterruptedException {
    return keys.put(Write.put(key, value), null);
  }

  /**
   * Like {@link #put(String, byte[])}, if the key was last written at this revision. With 0, the key must not exist.
   *
   * @throws ConflictException otherwise
   */
  public long putIf(String key, byte[] value, long revision) throws InterruptedException {
    return keys.put(Write.put(key, value), revision);
  }

  /** Like {@link #putIf(String, byte[], long)}, with UTF-8 text. */
  public long putIf(String key, String value, long revision) throws InterruptedException {
    return keys.put(Write.put(key, value), revision);
  }

  /** Deletes a key, and returns whether it existed. It fails like {@link #put(String, byte[])}. */
  public boolean delete(String key) throws InterruptedException {
    return keys.delete(key, null);
  }

  /** Like {@link #delete}, with the condition of {@link #putIf(String, byte[], long)}. */
  public boolean deleteIf(String key, long revision) throws InterruptedException {
    return keys.delete(key, revision);
  }

  /**
   * Reads the keys under a prefix, and follows them until the configuration or the client is closed.
   *
   * @param parse makes the value from the keys, whose names lack the prefix. If its first call throws,
   *     so does this method. Later calls run in the background, and whatever they throw keeps the last value.
   */
  public <T> Config<T> config(String prefix, Function<Map<String, byte[]>, T> parse) throws InterruptedException {
    var config = tracked(Config.ofValues(requests, prefix, null, parse));
    config.start();
    return config;
  }

  /**
   * Like {@link #config(String, Function)}, but returns at once, even while the cluster is down.
   * The value is {@code initial} until the keys have been read and parsed.
   */
  public <T> Config<T> config(String prefix, T initial, Function<Map<String, byte[]>, T> parse) {
    var config = tracked(Config.ofValues(requests, prefix, initial, parse));
    config.startInBackground();
    return config;
  }

  /** Returns at once. From its first call on, an idle client probes its member every second or two, so that it stays current. */
  public ClientStatus status() {
    if (!isStatusWanted.getAndSet(true)) requests.listeners.incrementAndGet();
    return holds.status();
  }

  /**
   * Ends all waits, and asks the holders to finish. It waits for their releases, but not much longer
   * than the grace. It frees no lock under running work: such a lock is left to expire.
   */
  @Override
  public void close() {
    holds.close();
  }

  private <T> Config<T> tracked(Config<T> config) {
    holds.track(config.closed, config::close);
    return config;
  }
}
