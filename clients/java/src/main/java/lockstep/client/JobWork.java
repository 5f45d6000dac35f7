package lockstep.client;

/** Does one run of a job. Its thread is interrupted when it must stop. If it stops early it must throw, because a return records the run as done. */
@FunctionalInterface
public interface JobWork {
  void run(Hold hold, JobRun run) throws Exception;
}
