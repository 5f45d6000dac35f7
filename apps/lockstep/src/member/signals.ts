/** Stops the member. `reason` is a signal's name or another cause. */
export type Stop = (reason: string) => void;

/** A member that is still starting has served no client, and its files survive a crash. */
let stop: Stop = () => process.exit(0);

/**
 * Call before anything slow: PID 1 ignores a signal for which it has no handler. SIGINT and SIGTERM
 * stop the member. SIGHUP is ignored, because log rotation and closing terminals send it.
 */
export function handleSignals(): void {
  process.on('SIGINT', () => stop('SIGINT'));
  process.on('SIGTERM', () => stop('SIGTERM'));
  process.on('SIGHUP', () => undefined);
  // Only a member that `demo` started has this channel. It must not outlive the demo.
  process.on('disconnect', () => stop('the demo ended'));
  if (process.send !== undefined && !process.connected) stop('the demo ended');
}

/** Replaces the immediate exit of a starting member with an orderly shutdown. */
export function onStop(orderly: Stop): void {
  stop = orderly;
}
