package lockstep.client;

import java.time.Instant;

/**
 * One call of a job's work.
 *
 * @param due the time that this run is for
 * @param attempt is above 1 after a failure or an interruption
 */
public record JobRun(Instant due, int attempt) {}
