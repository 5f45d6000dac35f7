import {
  type Bytes,
  type NamedPiece,
  parsePieceName,
  readAll,
  type StoredFile,
  type Target,
  TargetError,
} from '@lockstep/backup';
import type { Stream } from '../seed.ts';
import type { Life, World } from '../world.ts';

/** A sealed file is listed, but each read of it is refused. */
export type Harm = 'lost' | 'cut' | 'rotted' | 'sealed';
export type Outage = 'down' | 'full' | 'unreadable' | 'locked' | 'late' | 'hung' | 'reply lost';
type Call = 'put' | 'get' | 'list' | 'delete';

const REFUSED: Partial<Record<Outage, readonly Call[]>> = {
  down: ['put', 'get', 'list', 'delete'],
  full: ['put'],
  unreadable: ['get'],
  locked: ['delete'],
};

/** How many cut repairs one process may store in the 100 s that the fault lasts. */
const CUT_REPAIRS_MAX = 5;

/** What really happened to a piece. */
export interface Fate extends NamedPiece {
  /** The cluster that stored it, and when. */
  readonly writer: string;
  readonly storedMs: number;
  harm?: { readonly kind: Harm | 'expired'; readonly atMs: number };
}

/** The files of a simulated target, which all members of all clusters share. */
export class Bucket {
  readonly files = new Map<string, Buffer>();
  readonly fates = new Map<string, Fate>();
  readonly sealed = new Set<string>();
  /** Until then, every new snapshot is cut. */
  cutsUntilMs = 0;
  /** Those of them that a member stored after it had reported the newest snapshot as damaged. */
  readonly cutRepairs = new Set<string>();
  /** Without `at`, an outage hits all members. */
  outages: { readonly kind: Outage; readonly at: unknown; readonly untilMs: number }[] = [];
  /** The reads and listings that are never answered, not even after their outage. */
  readonly hung: { readonly life: Life; readonly signal: AbortSignal }[] = [];
  readonly world: World;
  readonly stream: Stream;

  constructor(world: World) {
    this.world = world;
    this.stream = world.stream('target');
  }

  /** A member still waits for such a call, so the target does not work for it yet. */
  get isHanging(): boolean {
    return this.hung.some(({ life, signal }) => life.alive && !signal.aborted);
  }

  harm(piece: Fate, kind: Harm): void {
    const bytes = Buffer.from(this.files.get(piece.name)!);
    const at = this.stream.below(bytes.length);
    bytes[at]! ^= 1;
    if (kind === 'lost') this.files.delete(piece.name);
    else if (kind === 'sealed') this.sealed.add(piece.name);
    else this.files.set(piece.name, kind === 'cut' ? bytes.subarray(0, at) : bytes);
    piece.harm = { kind, atMs: this.world.nowMs };
    this.world.trace(() => `${piece.name} is ${kind}`);
  }
}

/** One process's way to the bucket. It ignores signals, so a late request outlives its sender. */
export class SimTarget implements Target {
  readonly url = 'bucket';
  readonly #bucket: Bucket;
  readonly #node: unknown;
  readonly #life: Life;
  readonly #writer: string;
  readonly #sent = new Set<string>();
  #cutRepairs = 0;

  constructor(bucket: Bucket, node: { readonly life: Life }, writer: string) {
    this.#bucket = bucket;
    this.#node = node;
    this.#life = node.life;
    this.#writer = writer;
  }

  async put(name: string, bytes: Bytes): Promise<boolean> {
    const { files, fates, world } = this.#bucket;
    const content = await readAll(bytes);
    this.#sent.add(name);
    return this.#ask('put', name, () => {
      if (files.has(name)) return false;
      world.trace(() => `n${this.#life.node} of the ${this.#writer} stores ${name}`);
      files.set(name, content);
      const piece = parsePieceName(name);
      if (piece) fates.set(name, { ...piece, writer: this.#writer, storedMs: world.nowMs });
      if (piece?.kind === 'snapshot' && world.nowMs < this.#bucket.cutsUntilMs) this.#cut(piece);
      return true;
    });
  }

  #cut({ name, timeline }: NamedPiece): void {
    const { fates, cutRepairs, world } = this.#bucket;
    this.#bucket.harm(fates.get(name)!, 'cut');
    const others = [...fates.values()].filter(
      (one) => one.kind === 'snapshot' && one.timeline === timeline && one.name !== name,
    );
    const newest = Math.max(...others.map(({ last }) => last));
    if (!this.#sent.has(`${timeline}/notes/damaged-${newest + 1}`)) return;
    cutRepairs.add(name);
    if (++this.#cutRepairs > CUT_REPAIRS_MAX) {
      world.fail('RepairsBackOff', `n${this.#life.node} stored ${this.#cutRepairs} in a row`);
    }
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const content = await this.#ask('get', name, () => this.#bucket.files.get(name), signal);
    if (content === undefined) throw new TargetError('missing', `get ${name}`, 'no such file');
    if (this.#bucket.sealed.has(name)) throw new TargetError('failed', `get ${name}`, 'sealed');
    yield content;
  }

  list(prefix: string, signal?: AbortSignal): Promise<StoredFile[]> {
    const { files } = this.#bucket;
    const serve = (): StoredFile[] => {
      const names = [...files.keys()].filter((name) => name.startsWith(prefix)).sort();
      return names.map((name) => ({ name, size: files.get(name)!.length }));
    };
    return this.#ask('list', prefix, serve, signal);
  }

  delete(name: string): Promise<void> {
    const { files, fates, world } = this.#bucket;
    return this.#ask('delete', name, () => {
      world.trace(() => `n${this.#life.node} deletes ${name}`);
      files.delete(name);
      const fate = fates.get(name);
      if (fate) fate.harm ??= { kind: 'expired', atMs: world.nowMs };
    });
  }

  close(): void {}

  #ask<T>(call: Call, name: string, serve: () => T, signal?: AbortSignal): Promise<T> {
    const { world, stream, outages } = this.#bucket;
    const kinds = outages
      .filter(({ at = this.#node, untilMs }) => at === this.#node && untilMs > world.nowMs)
      .map(({ kind }) => kind);
    const delayUs = (): number =>
      1000 * (kinds.includes('late') ? stream.pick([50, 2000, 9000, 45_000]) : stream.below(30));
    if (signal && kinds.includes('hung')) this.#bucket.hung.push({ life: this.#life, signal });
    return new Promise((resolve, reject) => {
      if (!this.#life.alive || kinds.includes('hung')) return;
      world.after(delayUs(), undefined, call, () => {
        const refusal = kinds.find((kind) => REFUSED[kind]?.includes(call));
        const result = refusal ? undefined : serve();
        const why = refusal ?? kinds.find((kind) => kind === 'reply lost' && stream.chance(0.3));
        const fault = why === 'down' || why === 'reply lost' ? 'unreachable' : 'denied';
        world.after(delayUs(), this.#life, 'reply', () =>
          why ? reject(new TargetError(fault, `${call} ${name}`, why)) : resolve(result as T),
        );
      });
    });
  }
}
