const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Runs `cleanUp` on Ctrl-C, SIGTERM or SIGHUP, and then lets the signal end the process, so that a
 * calling shell script stops too. Returns the function that cancels this.
 */
export function onInterrupt(cleanUp: () => void): () => void {
  const dismiss = (): void => {
    for (const signal of SIGNALS) process.off(signal, interrupted);
  };
  const interrupted = (signal: NodeJS.Signals): void => {
    try {
      cleanUp();
    } finally {
      dismiss();
      process.kill(process.pid, signal);
    }
  };
  for (const signal of SIGNALS) process.on(signal, interrupted);
  return dismiss;
}
