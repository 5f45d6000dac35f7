import { gzipSync } from 'node:zlib';
import { encodeWords } from '@lockstep/adapter-redis';
import { Archiver, type ArchiverStatus, type Cipher, readAll } from '@lockstep/backup';
import { BinaryWriter } from '@lockstep/model';
import type { MemberReplica } from '@lockstep/replica';
import { NodeClock } from '../clock.ts';
import { SimCluster } from '../cluster.ts';
import type { Wires } from '../network.ts';
import type { SimNode } from '../node.ts';
import { type Observer, UNOBSERVED } from '../observer.ts';
import type { Schedule } from '../plan-terms.ts';
import type { Settings } from '../settings.ts';
import { type Bucket, SimTarget } from './target.ts';

/** Level 0 gives the same bytes with every version of zlib. */
const compress: Cipher = async function* (bytes) {
  yield gzipSync(await readAll(bytes), { level: 0 });
};

/** Members that each run production's archiver. */
export class ArchivedCluster {
  readonly name: string;
  readonly nodes: SimNode[];
  readonly wires: Wires;
  /** The acknowledged writes, in the order of their replies. */
  readonly writes: { readonly revision: number; readonly atMs: number }[] = [];
  readonly #archivers = new Map<SimNode, Archiver>();
  readonly #bucket: Bucket;
  readonly #schedule: Schedule;

  constructor(name: string, bucket: Bucket, settings: Settings, schedule: Schedule) {
    const { world, stream } = bucket;
    this.name = name;
    this.#bucket = bucket;
    this.#schedule = schedule;
    const observer: Observer = {
      ...UNOBSERVED,
      opened: (node, replica) => this.#attach(node, replica),
      ended: (node) => this.#archivers.delete(node),
    };
    const newClock = (): NodeClock => new NodeClock(world, 1, 0, stream.between(-500, 500));
    const cluster = new SimCluster(world, settings, observer, { newClock });
    this.wires = cluster.wires;
    this.nodes = cluster.nodes;
  }

  statuses(): [SimNode, ArchiverStatus][] {
    return [...this.#archivers].map(([node, archiver]) => [node, archiver.status()]);
  }

  write(): void {
    const { world, stream } = this.#bucket;
    const { replica } = stream.pick(this.nodes);
    const words = ['SET', `key:${stream.below(20)}`, `${this.name} ${world.nowUs}`];
    const client = { principal: 0, db: 0, client: undefined };
    replica?.submit(encodeWords(new BinaryWriter(128), client, words), {
      applied: () => this.writes.push({ revision: replica.state.revision, atMs: world.nowMs }),
      failed: () => {},
    });
  }

  #attach(node: SimNode, replica: MemberReplica): void {
    const { world } = this.#bucket;
    const archiver = new Archiver({
      ...this.#schedule,
      replica,
      clock: node.clock.clockOf(node.life),
      target: new SimTarget(this.#bucket, node, this.name),
      keyspaces: [],
      compress,
      say: (_level, text) => world.trace(() => `n${node.id} of the ${this.name} says: ${text}`),
    });
    this.#archivers.set(node, archiver);
  }
}
