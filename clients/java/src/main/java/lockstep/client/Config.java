package lockstep.client;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.RangeRequest;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import lockstep.client.Requests.Answer;

/** The keys under a prefix as one value that stays current. It never shows half of a transaction. */
public final class Config<T> implements AutoCloseable {
  private record Version<T>(T value, long revision) {}

  final CompletableFuture<Void> closed = new CompletableFuture<>();
  private final Requests requests;
  private final String prefix;
  private final RangeRequest range;
  private final Function<Map<String, byte[]>, T> parse;
  private final List<Consumer<? super T>> listeners = new CopyOnWriteArrayList<>();
  private final Semaphore wake = new Semaphore(0);
  /** What parse was last given. */
  private Map<String, ByteString> parsed;
  private volatile Version<T> version;
  private volatile boolean isConnected = true;
  private volatile Exception readError, parseError;

  Config(Requests requests, String prefix, Function<Map<String, byte[]>, T> parse) {
    this.requests = requests;
    this.prefix = prefix;
    this.range = Requests.prefix(prefix).build();
    this.parse = parse;
  }

  /** Returns the last value that parsed. It comes from memory, also during an outage. */
  public T value() {
    return version.value();
  }

  /** Returns the revision at which the value was read. */
  public long revision() {
    return version.revision();
  }

  /** Returns false while changes cannot arrive, so that the value may be outdated. */
  public boolean isConnected() {
    return isConnected && !closed.isDone();
  }

  /** Returns why the keys cannot be read, or what parse threw for the newest keys. */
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

  void start() throws InterruptedException {
    try {
      var first = read();
      publish(keysIn(first), first.revision());
      requests.connection.threads.start(() -> follow(first));
    } catch (Throwable failure) {
      close();
      throw failure;
    }
  }

  private void follow(Answer first) throws InterruptedException {
    requests.listeners.incrementAndGet();
    try {
      for (var answer = first; !closed.isDone(); answer = null) {
        try {
          watch(answer == null ? read() : answer);
        } catch (LockstepException failure) {
          readError = failure;
        }
        isConnected = false;
        NANOSECONDS.sleep(Connection.PAUSE);
      }
    } finally {
      close();
      requests.listeners.decrementAndGet();
    }
  }

  /** Publishes a read and the changes after it. While parse runs, the changes add up. */
  private void watch(Answer read) throws InterruptedException {
    var keys = keysIn(read);
    var revision = new AtomicLong(read.revision());
    try (var watch = read.session().watches.add(range.getKey(), range.getRangeEnd(), read.revision(), events -> {
      synchronized (keys) {
        for (var event : events) {
          if (event.getType() == Event.EventType.DELETE) keys.remove(nameOf(event.getKv()));
          else keys.put(nameOf(event.getKv()), event.getKv().getValue());
          revision.set(event.getKv().getModRevision());
        }
      }
      isConnected = true;
      readError = null;
      wake.release();
    })) {
      watch.ended.thenRun(wake::release);
      for (; ; wake.acquire()) {
        wake.drainPermits();
        if (closed.isDone() || watch.ended.isDone()) break;
        Version<Map<String, ByteString>> newest;
        synchronized (keys) {
          newest = new Version<>(Map.copyOf(keys), revision.get());
        }
        if (!newest.value().equals(parsed)) update(newest.value(), newest.revision());
      }
      var reason = watch.ended.getNow(null);
      if (reason != null) throw new RefusedException("The member cancelled the watch: " + reason);
    }
  }

  private void update(Map<String, ByteString> keys, long revision) {
    try {
      publish(keys, revision);
    } catch (Exception failure) {
      parseError = failure;
      Report.configFailed(prefix, "parse", failure, revision);
      return;
    }
    for (var listener : listeners) {
      try {
        listener.accept(value());
      } catch (Exception failure) {
        Report.configFailed(prefix, "a listener", failure, revision);
      }
    }
  }

  private void publish(Map<String, ByteString> keys, long revision) {
    parsed = keys;
    var copies = new TreeMap<String, byte[]>();
    keys.forEach((name, value) -> copies.put(name, value.toByteArray()));
    version = new Version<>(parse.apply(copies), revision);
    parseError = null;
  }

  private Answer read() throws InterruptedException {
    return requests.run(Requests.range(range.toBuilder()));
  }

  private Map<String, ByteString> keysIn(Answer read) {
    var keys = new HashMap<String, ByteString>();
    for (var kv : read.keys(0)) keys.put(nameOf(kv), kv.getValue());
    return keys;
  }

  private String nameOf(KeyValue kv) {
    return kv.getKey().substring(range.getKey().size()).toStringUtf8();
  }
}
