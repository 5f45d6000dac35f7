package lockstep.client;

/**
 * Interrupts the thread that made it, but only during one wait or one piece of work.
 *
 * <p>Holds inside holds share the thread's one interrupt flag. Suppose that a leader runs a job under
 * a lock, and a pause ends both holds. The job sees one interrupt, and the lock takes that back when the
 * job ends. The leader would go on working. So an inner interrupter sets the flag again for an outer one.
 */
final class Interrupter {
  /** The interrupters of one thread. Its monitor guards them all. */
  private static final class Nest {
    final Thread thread = Thread.currentThread();
    Interrupter innermost;
    /** The flag was set before any of them interrupted. So it is the program's, and not ours to take back. */
    boolean isProgramsInterrupt;
  }

  private static final ThreadLocal<Nest> NESTS = new ThreadLocal<>();

  private final Nest nest;
  private final Interrupter outer;
  private final int outerInterruptsAtStart;
  private int interrupts;
  private boolean hasEnded;

  Interrupter() {
    if (NESTS.get() == null) NESTS.set(new Nest());
    nest = NESTS.get();
    synchronized (nest) {
      outer = nest.innermost;
      outerInterruptsAtStart = interruptsFrom(outer);
      nest.innermost = this;
    }
  }

  void interrupt() {
    synchronized (nest) {
      if (hasEnded) return;
      if (interruptsFrom(nest.innermost) == 0) nest.isProgramsInterrupt = nest.thread.isInterrupted();
      interrupts++;
      nest.thread.interrupt();
    }
  }

  /** Takes its own interrupt back, which was not meant for the caller. Returns whether there was one. It may be repeated. */
  boolean end() {
    synchronized (nest) {
      if (hasEnded) return interrupts > 0;
      hasEnded = true;
      nest.innermost = outer;
      if (outer == null) NESTS.set(null); // A pooled thread must not keep the library's classes loaded.
      if (interrupts > 0 && !nest.isProgramsInterrupt) Thread.interrupted();
      if (interruptsFrom(outer) > (interrupts > 0 ? 0 : outerInterruptsAtStart)) nest.thread.interrupt();
      return interrupts > 0;
    }
  }

  /** Call it before a failure leaves the library. By Java's convention, an InterruptedException replaces the flag. */
  static void passOn(Throwable failure) {
    if (failure instanceof InterruptedException) Thread.interrupted();
  }

  private static int interruptsFrom(Interrupter inner) {
    return inner == null ? 0 : inner.interrupts + interruptsFrom(inner.outer);
  }
}
