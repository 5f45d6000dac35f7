package lockstep.client;

/** Runs under a hold. Its thread is interrupted when the work must stop. */
@FunctionalInterface
public interface Work<T, E extends Exception> {
  T run(Hold hold) throws E, InterruptedException;
}
