package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Says once that something should stop. Unlike a future it can forget a listener, so it may last for months. */
final class Signal {
  interface Call<T> {
    T run() throws InterruptedException;
  }

  private final Set<Runnable> listeners = new LinkedHashSet<>();
  private volatile boolean isFired;

  boolean isFired() {
    return isFired;
  }

  void fire() {
    List<Runnable> all;
    synchronized (this) {
      isFired = true;
      all = List.copyOf(listeners);
      listeners.clear();
    }
    all.forEach(Runnable::run);
  }

  /** The listener must not block. It runs at once if the signal has fired. The result removes it. */
  Runnable listen(Runnable listener) {
    boolean isLate;
    synchronized (this) {
      isLate = isFired;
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
    if (isFired) throw new InterruptedException();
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
    interrupting(() -> {
      NANOSECONDS.sleep(nanos);
      return null;
    });
  }
}
