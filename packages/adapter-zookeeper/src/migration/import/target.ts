import { setImmediate as nextIteration } from 'node:timers/promises';
import { BinaryFormatError, BinaryReader, type Revision } from '@lockstep/model';
import { caughtUp, type Replica } from '@lockstep/replica';
import { encodeAdvanceRevision } from '@lockstep/state-machine';
import {
  clearTreeCommand,
  type ImportConflict,
  importNodesCommand,
  importTypesCommand,
} from '../../procedures/import.ts';
import {
  epochOf,
  newestZxid,
  nodeProblem,
  readAll,
  readImportedNode,
  readImportedType,
  ZXIDS_PER_EPOCH,
  zxidProblem,
} from '../../state/imported-node.ts';
import { nodeCount } from '../../state/tree.ts';
import { BATCH_RECORDS_MAX } from './batches.ts';
import { pathText } from './findings.ts';
import { checksumOfTree } from './tree-checksum.ts';

/** The cluster that a live import writes to. Every call may be repeated. */
export interface ImportTarget {
  /** Checks that the tree is empty, or empties it. */
  begin(replace: boolean): Promise<void>;
  /** `batch` holds nodes as `writeImportedNode` writes them. */
  addNodes(batch: Uint8Array): Promise<void>;
  /** `batch` holds types as `writeImportedType` writes them. */
  setTypes(batch: Uint8Array): Promise<void>;
  /** Raises the revision above a zxid of the source, and returns the revision. */
  raiseRevision(zxid: Revision): Promise<Revision>;
  checksum(): Promise<{ readonly count: number; readonly sum: number }>;
}

/** The cluster refuses a step of an import. Repeating the step will not help. */
export class ImportRefusal extends Error {
  override name = 'ImportRefusal';
}

/** Limit on a node's path and data: the largest request size (see `jute.maxbuffer`). */
export const NODE_BYTES_MAX = 4_000_000;
/** Leaves room for the stat and the ACL of the largest node. */
export const BATCH_BYTES_MAX = 4_150_000;

/**
 * The source keeps running after the copy, and each election there starts a new epoch. Its clients
 * refuse a server whose zxid is below the last one they saw.
 */
const SPARE_EPOCHS = 16;
const SYSTEM_NODES = 4;
const NODES_PER_ITERATION = 1000;

const CONFLICTS: Record<ImportConflict['reason'], string> = {
  exists: 'a client of this cluster created it during the import',
  'no-parent': 'its parent is missing or ephemeral; a client of this cluster may have deleted it',
  'no-session': 'its session is unknown',
};

/** A member's side of a live import. It validates every batch before it proposes it. */
export class ReplicaImportTarget implements ImportTarget {
  readonly #replica: Replica;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  async begin(replace: boolean): Promise<void> {
    await this.#catchUp();
    const { state } = this.#replica;
    const present = nodeCount(state) - SYSTEM_NODES;
    if (present === 0) return;
    if (!replace) {
      throw new ImportRefusal(
        `the cluster's tree is not empty (znodes: ${present}); pass --replace to delete them first`,
      );
    }
    const sessions = (await this.#submit(clearTreeCommand())) as number;
    if (sessions === 0) return;
    throw new ImportRefusal(
      `the cluster has open ZooKeeper sessions (${sessions}), so its tree is not replaced; ` +
        'stop those clients and wait for their sessions to end',
    );
  }

  async addNodes(batch: Uint8Array): Promise<void> {
    let zxid = 0;
    for (const node of decode(batch, readImportedNode)) {
      const problem = node.owner === 0n ? nodeProblem(node) : 'it is ephemeral';
      if (problem !== undefined) throw cannotImport(node.path, problem);
      zxid = Math.max(zxid, newestZxid(node));
    }
    // Raise the revision first: no client may see a node with a zxid above the current one.
    if (zxid >= this.#replica.state.revision) await this.raiseRevision(zxid);
    const conflict = (await this.#submit(importNodesCommand(batch))) as ImportConflict | undefined;
    if (conflict !== undefined) throw cannotImport(conflict.path, CONFLICTS[conflict.reason]);
  }

  async setTypes(batch: Uint8Array): Promise<void> {
    decode(batch, readImportedType);
    await this.#submit(importTypesCommand(batch));
  }

  async raiseRevision(zxid: Revision): Promise<Revision> {
    const problem = zxidProblem(zxid);
    if (problem !== undefined) throw new ImportRefusal(problem);
    const floor = (epochOf(zxid) + 1 + SPARE_EPOCHS) * ZXIDS_PER_EPOCH;
    await this.#submit(encodeAdvanceRevision(floor));
    return this.#replica.state.revision;
  }

  async checksum(): Promise<{ count: number; sum: number }> {
    await this.#catchUp();
    const work = checksumOfTree(this.#replica.state);
    for (let nodes = 1; ; nodes++) {
      const step = work.next();
      if (step.done) return { count: step.value.count, sum: step.value.sum };
      if (nodes % NODES_PER_ITERATION === 0) await nextIteration();
    }
  }

  #catchUp(): Promise<unknown> {
    return caughtUp(this.#replica);
  }

  #submit(command: Uint8Array): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#replica.submit(command, {
        applied(outcome) {
          if (outcome.kind === 'done') resolve(outcome.result);
          else if (outcome.reason === 'no-space') reject(new ImportRefusal(FULL));
          else reject(new Error(`not applied: ${outcome.reason}`));
        },
        failed: reject,
      });
    });
  }
}

const FULL =
  'the cluster is full; raise the option quota-backend-bytes or the memory of the members';

const cannotImport = (path: string, why: string): ImportRefusal =>
  new ImportRefusal(`cannot import ${pathText(path)}: ${why}`);

function decode<T>(batch: Uint8Array, read: (reader: BinaryReader) => T): T[] {
  try {
    const records = readAll(new BinaryReader(batch), read);
    if (batch.length <= BATCH_BYTES_MAX && records.length <= BATCH_RECORDS_MAX) return records;
  } catch (error) {
    if (!(error instanceof BinaryFormatError)) throw error;
    throw new ImportRefusal(`the batch is malformed: ${error.message}`);
  }
  throw new ImportRefusal(
    `a batch holds at most ${BATCH_RECORDS_MAX} records and ${BATCH_BYTES_MAX} bytes`,
  );
}
