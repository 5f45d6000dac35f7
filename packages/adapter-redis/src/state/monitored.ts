/**
 * The connections of this process that run MONITOR. While there is none, scripts save themselves
 * an event for each call. No state, reply or budget may depend on it.
 */
export const monitorsOfProcess = new Set<object>();
