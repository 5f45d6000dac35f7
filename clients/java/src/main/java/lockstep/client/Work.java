package lockstep.client;

/** Runs under a hold, on the caller's thread. That thread is interrupted when the work must stop. */
@FunctionalInterface
public interface Work<T, E extends Exception> {
  T run(Hold hold) throws E, InterruptedException;
}
