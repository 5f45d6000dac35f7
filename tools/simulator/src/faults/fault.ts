/** Every kind of fault, and how often it comes relative to the others. */
const KINDS = {
  'power loss': 3,
  'power loss at a disk call': 4,
  'power loss in recovery': 2,
  'power loss everywhere': 1,
  kill: 3,
  'kills in a row': 1,
  pause: 3,
  suspend: 1,
  'orderly stop': 2,
  wipe: 1,
  isolate: 3,
  'one way': 2,
  deaf: 1,
  mute: 1,
  halves: 2,
  bridge: 1,
  ring: 1,
  flap: 1,
  swizzle: 1,
  reset: 3,
  'resets in a row': 1,
  storm: 1,
  loss: 1,
  ghosts: 1,
  narrow: 1,
  'slow disk': 2,
  'stuck disk': 1,
  'sync error': 1,
  'write error': 1,
  'read error': 1,
  'no space': 1,
  'bit rot': 1,
  'bit rot while running': 1,
  'misdirected reads': 1,
  'stale reads': 1,
  'snapshot damage': 1,
  'last copies': 2,
  'clock rate': 1,
  'wall jump': 1,
  transfer: 3,
  'transfers in a row': 1,
  'unheard candidate': 2,
  grow: 1,
  shrink: 1,
  replace: 1,
  exchange: 2,
  demote: 1,
  churn: 1,
  'older copy': 2,
  'leader in a minority': 2,
  'lost term': 2,
  'lost files': 1,
  'lost truncation': 1,
} as const;
export type FaultKind = keyof typeof KINDS;

export const FAULT_KINDS = Object.keys(KINDS) as FaultKind[];

export function weightOf(kind: FaultKind): number {
  return KINDS[kind];
}

/** The target of a fault: the numbered member, or the current leader if there is one. */
export type Aim = 'member' | 'leader';

/** One fault of the script. It is plain data, because replay files store it. */
export interface Fault {
  /** Names the fault's random stream, so that removing another fault does not affect this one. */
  readonly id: number;
  readonly atMs: number;
  readonly kind: FaultKind;
  readonly aim: Aim;
  readonly node: number;
  readonly other: number;
  readonly forMs: number;
  /** A parameter whose meaning depends on the kind, uniform in [0, 1). */
  readonly amount: number;
  /**
   * From `atMs` on, the fault waits for this coverage probe and hits the member that reaches it.
   */
  readonly mark?: string;
}
