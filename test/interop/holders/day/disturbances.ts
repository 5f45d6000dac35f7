// What a healthy cluster goes through. Nothing holds a running node up for an election timeout.
import { Random } from '../../../chaos/random.ts';
import { pass } from '../../../support/until.ts';
import { NODES } from '../nodes.ts';
import type { Service } from '../service.ts';

/** What a disturbance acts on. */
export interface Scene {
  readonly service: Service;
  readonly random: Random;
  /** Counts an error if the operator's command fails. */
  operate(command: Promise<void>): Promise<void>;
  restart(node: number): Promise<void>;
  /** A burst of load. */
  rush(): Promise<void>;
  log(text: string): void;
}

export interface Disturbance {
  readonly kind: keyof typeof DISTURBANCES;
  /** 0 is the leader; 1 and 2 are the followers. */
  readonly victim: number;
  /** The length of a pause, and twice that of a slow sync. */
  readonly ms: number;
}

const LASTS_MS = 2000;

export const DISTURBANCES = {
  async pause({ service }, node, ms) {
    service.signal(node, 'SIGSTOP');
    await pass(ms);
  },
  async 'slow syncs'({ service }, node, ms) {
    await service.slowSyncs(node, Math.round(ms / 2));
    await pass(LASTS_MS);
  },
  /** As a container's CPU limit does it: the node runs for a fifth of each 100 ms. */
  async 'scarce CPU'({ service }, node) {
    for (let ms = 0; ms < LASTS_MS; ms += 100) {
      service.signal(node, 'SIGSTOP');
      await pass(80);
      service.signal(node, 'SIGCONT');
      await pass(20);
    }
  },
  async 'lossy network'({ service, random }, node) {
    service.losePackets(node, () => random.chance(0.1));
    await pass(LASTS_MS);
  },
  async 'leader transfer'(scene, node) {
    const { service, log } = scene;
    if (service.transfer === undefined) return log('skipped: this server has no such command');
    const leader = await service.leader();
    await scene.operate(service.transfer(leader, node === leader ? (node + 1) % 3 : node));
  },
  async 'cold start'(scene, node) {
    await scene.restart(node);
    await scene.rush();
  },
  async 'rolling restart'(scene, node) {
    for (const offset of NODES) await scene.restart((node + offset) % 3);
  },
} satisfies Record<string, (scene: Scene, node: number, ms: number) => Promise<void>>;

const NOISE = [
  'pause',
  'slow syncs',
  'pause',
  'scarce CPU',
  'pause',
  'lossy network',
  'leader transfer',
] as const;
const CYCLE = [...NOISE, ...NOISE, 'cold start', ...NOISE, ...NOISE, 'rolling restart'] as const;

/** The seed fixes the disturbances. The timing of real processes still varies. */
export function plan(seed: number, count: number): Disturbance[] {
  const random = new Random(seed, 'ordinary day');
  return Array.from({ length: count }, (_, i) => ({
    kind: CYCLE[i % CYCLE.length]!,
    victim: random.below(3),
    ms: random.between(400, 900),
  }));
}
