/** Network conditions. The seed draws them, and faults change them. */
export interface Weather {
  /** The minimum latency. Default: 50. */
  latencyUs?: number;
  /** Mean of the exponential delay that is added to the minimum latency. */
  meanUs: number;
  /** Share of frames whose mean delay is `tailUs` instead. */
  tailShare: number;
  tailUs: number;
  /** Share of frames that never arrive. */
  lossShare: number;
  /** Share of frames that are delivered again after their connection has closed. */
  ghostShare: number;
  /** Bandwidth of one direction of a link, for both channels together. 0 means unlimited. */
  bytesPerMs: number;
  /** Share of snapshot chunks that arrive with a flipped bit. */
  damageShare: number;
}
