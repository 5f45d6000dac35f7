// Writes an archive without a cluster, so that a test chooses every entry's time and every piece.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  digestOf,
  encodeLogPage,
  encodePiece,
  encryptTo,
  pieceName,
  readAll,
  type StoredEntry,
  type Summary,
  timelineName,
} from '@lockstep/backup';
import { EntryKind, encodeEntry, type Scheduler } from '@lockstep/model';
import { backupBytes, LocalCheckpoint, onlyVoters } from '@lockstep/replica';
import { createStateMachine, encodeAdvanceRevision } from '@lockstep/state-machine';
import { encodePosition } from '../../../packages/replica/src/checkpoint/checkpoint-writer.ts';
import { EXTENSIONS } from '../src/adapters/registry.ts';

export const START_MS = Date.parse('2026-03-01T09:00:00Z');

export class WrittenArchive {
  readonly timeline: string;
  recipients: string[] = [];
  readonly #directory: string;
  readonly #checkpoint = new LocalCheckpoint();
  readonly #machine = createStateMachine({
    extensions: EXTENSIONS,
    image: this.#checkpoint,
    bootstrap: { clusterId: 1n, members: [], options: {} },
  });
  readonly #entries: (StoredEntry & { wall: number })[] = [];

  constructor(directory: string, cluster = '00000000000000ab', begunMs = START_MS) {
    this.#directory = directory;
    this.timeline = timelineName(cluster, begunMs);
  }

  /** Applies an entry at so many seconds after the start. It takes the revisions in turn. */
  entry(seconds: number, ...revisions: number[]): this {
    const [index, wall] = [this.#entries.length + 1, START_MS + 1000 * seconds];
    const commands = revisions.map((revision) => encodeAdvanceRevision(revision));
    const runs = [{ origin: 0, incarnation: 0, first: 0, commands }];
    const entry = { kind: EntryKind.Commands, time: index, wall, renewals: [], runs };
    const sink = { wanted: () => false, transaction() {}, result() {}, renewed() {} };
    this.#machine.begin(index, 1, entry, sink);
    while (this.#machine.next());
    this.#entries.push({ index, term: 1, data: encodeEntry(entry), wall });
    return this;
  }

  snapshot(): Promise<string> {
    const { appliedIndex: index, wall } = this.#machine;
    this.#checkpoint.set(
      '',
      '\0',
      encodePosition({ index, term: 1, configuration: onlyVoters([]) }),
    );
    const view = this.#checkpoint.view({ post: queueMicrotask } as Scheduler);
    return this.#store({ kind: 'snapshot', first: 0 }, [wall], backupBytes(view));
  }

  /** Stores the entries from `first` to the newest. Returns the path of the piece. */
  log(first: number, changes: Partial<Summary> = {}): Promise<string> {
    const entries = this.#entries.slice(first - 1);
    const content = (async function* () {
      yield encodeLogPage(entries);
    })();
    const walls = entries.map(({ wall }) => wall);
    return this.#store({ kind: 'log', first, ...changes }, walls, content);
  }

  async #store(
    own: Pick<Summary, 'kind' | 'first'>,
    walls: number[],
    content: AsyncIterable<Uint8Array>,
  ): Promise<string> {
    const { timeline, recipients } = this;
    const { appliedIndex: last, time, wall, revision } = this.#machine;
    const digest = digestOf(this.#machine.stateHash());
    const summary: Summary = {
      ...{ timeline, last, term: 1, time, wall, revision, digest, recipients },
      ...{ wallMin: Math.min(...walls), wallMax: Math.max(...walls), deletions: [], ...own },
    };
    const encrypt = recipients.length > 0 ? await encryptTo(recipients) : undefined;
    const path = join(this.#directory, pieceName(summary));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, await readAll(encodePiece(summary, content, encrypt)));
    return path;
  }
}
