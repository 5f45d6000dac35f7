package lockstep.client;

/** Interrupts the thread that made it, but only during one wait or one piece of work. */
final class Interrupter {
  private Thread thread = Thread.currentThread();
  private boolean hasInterrupted;

  synchronized void interrupt() {
    // An interrupt from the program is still pending. It is not ours to take back.
    if (thread == null || thread.isInterrupted()) return;
    hasInterrupted = true;
    thread.interrupt();
  }

  /** Takes its own interrupt back, which was not meant for the caller. Returns whether there was one. */
  synchronized boolean end() {
    if (thread != null && hasInterrupted) Thread.interrupted();
    thread = null;
    return hasInterrupted;
  }
}
