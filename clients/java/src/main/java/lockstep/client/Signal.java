package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;

/** Says once that something should stop. Unlike a future it can forget a listener, so it may last for months. */
final class Signal implements AutoCloseable {
  interface Call<T> {
    T run() throws InterruptedException;
  }

  private final Set<Runnable> listeners = new LinkedHashSet<>();
  private final CountDownLatch fired = new CountDownLatch(1);
  private List<Runnable> links = List.of();

  /** Returns a signal that also fires with any of these, until it is closed. */
  static Signal firstOf(Signal... others) {
    var first = new Signal();
    first.links = Stream.of(others).map(other -> other.listen(first::fire)).toList();
    return first;
  }

  @Override
  public void close() {
    links.forEach(Runnable::run);
  }

  boolean isFired() {
    return fired.getCount() == 0;
  }

  /** Returns whether it has fired within this time. */
  boolean await(long nanos) throws InterruptedException {
    return fired.await(nanos, NANOSECONDS);
  }

  void fire() {
    List<Runnable> all;
    synchronized (this) {
      fired.countDown();
      all = List.copyOf(listeners);
      listeners.clear();
    }
    all.forEach(Runnable::run);
  }

  /** The listener must not block. It runs at once if the signal has fired. The result removes it. */
  Runnable listen(Runnable listener) {
    boolean isLate;
    synchronized (this) {
      isLate = isFired();
      if (!isLate) listeners.add(listener);
    }
    if (isLate) listener.run();
    return () -> {
      synchronized (this) {
        listeners.remove(listener);
      }
    };
  }

  /** Makes a call that this signal interrupts. */
  <T> T interrupting(Call<T> call) throws InterruptedException {
    if (isFired()) throw new InterruptedException();
    var interrupter = new Interrupter();
    var forget = listen(interrupter::interrupt);
    try {
      return call.run();
    } finally {
      forget.run();
      interrupter.end();
    }
  }

  void sleep(long nanos) throws InterruptedException {
    if (await(nanos)) throw new InterruptedException();
  }
}
