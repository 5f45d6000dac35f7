/**
 * The connections of this process that run MONITOR. While it is empty, scripts skip the event for
 * each call. No state, reply or budget may depend on it.
 */
export const monitorsOfProcess = new Set<object>();
