package lockstep.client;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import lockstep.client.Requests.Answer;
import lockstep.wire.KeyValue;
import lockstep.wire.RangeRequest;

/** The keys under a prefix as one value that stays current. It never shows half of a transaction. */
public final class Config<T> implements AutoCloseable {
  private record Version<T>(T value, long revision) {}

  /** What matters in the keys, and how to make the value from that. While {@code facts} stay equal, so does the value. */
  record Input<T>(Object facts, Supplier<T> parse) {}

  final CompletableFuture<Void> closed = new CompletableFuture<>();
  private final Requests requests;
  private final String prefix;
  private final RangeRequest range;
  private final Function<Collection<KeyValue>, Input<T>> select;
  private final List<Consumer<? super T>> listeners = new CopyOnWriteArrayList<>();
  private final Semaphore wake = new Semaphore(0);
  /** The facts that were last parsed. */
  private Object parsed;
  private volatile Version<T> version;
  private volatile boolean isConnected;
  private volatile Exception readError, parseError;

  Config(Requests requests, String prefix, T initial, Function<Collection<KeyValue>, Input<T>> select) {
    this.requests = requests;
    this.prefix = prefix;
    this.range = Requests.prefix(prefix).build();
    this.select = select;
    this.version = new Version<>(initial, 0);
  }

  static <T> Config<T> ofValues(Requests requests, String prefix, T initial, Function<Map<String, byte[]>, T> parse) {
    int prefixBytes = Arguments.bytes("prefix", prefix).size();
    requireNonNull(parse, "parse");
    return new Config<>(requests, prefix, initial, keys -> {
      var values = new HashMap<String, ByteString>();
      for (var kv : keys) values.put(kv.getKey().substring(prefixBytes).toStringUtf8(), kv.getValue());
      return new Input<>(values, () -> {
        var copies = new TreeMap<String, byte[]>();
        values.forEach((name, value) -> copies.put(name, value.toByteArray()));
        return parse.apply(copies);
      });
    });
  }

  /** Returns the last value that parsed. It comes from memory, also during an outage. */
  public T value() {
    return version.value();
  }

  /** Returns the revision at which the value was read, or 0 for an initial value. */
  public long revision() {
    return version.revision();
  }

  /** Returns false while changes cannot arrive, so that the value may be outdated. */
  public boolean isConnected() {
    return isConnected && !closed.isDone();
  }

  /** Returns why the keys cannot be read, or what parse threw for the newest keys. An Error is wrapped in an ExecutionException. */
  public Optional<Exception> error() {
    return Optional.ofNullable(readError).or(() -> Optional.ofNullable(parseError));
  }

  /** Passes each later value to the listener, on the configuration's thread. A slow listener skips to the newest. */
  public void onChange(Consumer<? super T> listener) {
    listeners.add(requireNonNull(listener, "listener"));
  }

  /** Stops following the keys. */
  @Override
  public void close() {
    closed.complete(null);
    wake.release();
  }

  /** The first read and the first parse happen on this thread, and can throw. */
  void start() throws InterruptedException {
    try {
      var first = read();
      publish(select.apply(first.keys(0)), first.revision());
      isConnected = true;
      requests.connection.threads.start(() -> follow(first));
    } catch (Throwable failure) {
      close();
      throw failure;
    }
  }

  void startInBackground() {
    requests.connection.threads.start(() -> follow(null));
  }

  /** Only {@link #close} ends it. An interrupt can only come from a parser or a listener, and is ignored. */
  private void follow(Answer first) {
    requests.listeners.incrementAndGet();
    try {
      for (var answer = first; !closed.isDone(); answer = null) {
        try {
          watch(answer == null ? read() : answer);
        } catch (LockstepException failure) {
          readError = failure;
        } catch (InterruptedException ignored) {
          continue;
        }
        isConnected = false;
        Clock.awaitKeepingInterrupt(closed, Clock.now() + TimeLimits.PAUSE);
      }
    } finally {
      close();
      requests.listeners.decrementAndGet();
    }
  }

  /** Publishes a read and the changes after it. While parse runs, the changes add up. */
  private void watch(Answer read) throws InterruptedException {
    var keys = new HashMap<ByteString, KeyValue>();
    for (var kv : read.keys(0)) keys.put(kv.getKey(), kv);
    var revision = new AtomicLong(read.revision());
    try (var watch = read.session().watches.add(range.getKey(), range.getRangeEnd(), read.revision(), events -> {
      synchronized (keys) {
        for (var event : events) {
          if (event.getIsDelete()) keys.remove(event.getKv().getKey());
          else keys.put(event.getKv().getKey(), event.getKv());
          revision.set(event.getKv().getModRevision());
        }
      }
      wake.release();
    })) {
      watch.ended.thenRun(wake::release);
      for (; ; wake.acquire()) {
        wake.drainPermits();
        if (closed.isDone() || watch.ended.isDone()) break;
        Version<List<KeyValue>> newest;
        synchronized (keys) {
          newest = new Version<>(List.copyOf(keys.values()), revision.get());
        }
        var input = select.apply(newest.value());
        boolean isNew = !input.facts().equals(parsed) && tryToPublish(input, newest.revision());
        isConnected = true;
        readError = null;
        if (isNew) callListeners();
      }
      var reason = watch.ended.getNow(null);
      if (reason != null) throw new RefusedException("The member cancelled the watch: " + reason, false);
    }
  }

  private boolean tryToPublish(Input<T> input, long revision) {
    try {
      publish(input, revision);
      return true;
    } catch (Throwable failure) {
      parseError = failure instanceof Exception exception ? exception : new ExecutionException(failure);
      Report.configFailed(prefix, "parse", failure, revision);
      return false;
    }
  }

  private void callListeners() {
    for (var listener : listeners) {
      Thread.interrupted(); // One listener's interrupt is not meant for the next.
      try {
        listener.accept(value());
      } catch (Throwable failure) {
        Report.configFailed(prefix, "a listener", failure, revision());
      }
    }
  }

  private void publish(Input<T> input, long revision) {
    parsed = input.facts();
    version = new Version<>(input.parse().get(), revision);
    parseError = null;
  }

  private Answer read() throws InterruptedException {
    return requests.run(Requests.range(range.toBuilder()));
  }
}
