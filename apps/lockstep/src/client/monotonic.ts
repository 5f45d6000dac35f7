// The watchdog process imports this, so it imports nothing itself.

/** The system's monotonic clock, which all processes of a machine share. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1000n) / 1000;
