// For Lockstep's own packages. Any release may change these names.
export { type Arrival, LATE_MS } from './arrival.ts';
export { formatBytes } from './format-bytes.ts';
export { millisecondsOf, parseGoDuration } from './go-duration.ts';
export { countWork, takeWork, WORK, watchWork } from './work-meter.ts';
