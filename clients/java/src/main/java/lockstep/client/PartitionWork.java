package lockstep.client;

/** Serves one partition until {@link Hold#isStopping}. Its thread is interrupted when it must stop. */
@FunctionalInterface
public interface PartitionWork {
  void run(Hold hold, int partition) throws Exception;
}
