import {
  ANONYMOUS,
  type BinaryReader,
  BinaryWriter,
  type ByteString,
  type CommandSession,
  invariant,
  type LeaseHandle,
  type Principal,
  ProcedureFamily,
  probe,
  writeCommandHead,
} from '@lockstep/model';
import { FENCED_WRITE, type Procedure, type Transaction } from '@lockstep/state-machine';
import { type Identity, readIdentities } from '../state/acl.ts';
import { createBridgedParent } from '../state/locks/bridge.ts';
import { admitCreate } from '../state/locks/bridge-claims.ts';
import { isSequential } from '../state/locks/recognize.ts';
import {
  decodeOperation,
  encodeOperation,
  failedResults,
  type OperationResult,
  type TreeOperation,
} from '../state/operations.ts';
import { findNode, NodeMode } from '../state/tree.ts';
import { type Requester, TreeChange } from '../state/tree-change.ts';
import { ErrorCode } from '../wire/errors.ts';

/** One operation, and the identities of the connection that asks for it. */
interface ChangeArguments {
  readonly identities: BinaryReader;
  readonly operation: TreeOperation;
}

interface MultiArguments {
  readonly identities: BinaryReader;
  readonly operations: readonly TreeOperation[];
}

/** Its identities are decoded only if an ACL needs them. */
class SessionRequester implements Requester {
  readonly lease: LeaseHandle;
  readonly #encoded: BinaryReader;
  #identities: readonly Identity[] | undefined;

  constructor({ session }: Transaction, encoded: BinaryReader) {
    invariant(session !== undefined, 'a change of the tree came without a session');
    this.lease = session.lease;
    this.#encoded = encoded;
  }

  get identities(): readonly Identity[] {
    this.#identities ??= readIdentities(this.#encoded);
    return this.#identities;
  }
}

/** Whether the operation is refused when the store is out of space. */
function adds({ kind }: TreeOperation): boolean {
  return kind === 'create' || kind === 'setData';
}

const admit = (change: TreeChange, operation: TreeOperation): TreeOperation =>
  operation.kind === 'create' ? admitCreate(change, operation) : operation;

function changeProcedure(number: number, name: string): Procedure<ChangeArguments> {
  return {
    id: ProcedureFamily.ZooKeeper + number,
    version: 1,
    name: `zookeeper.${name}`,
    readOnly: false,
    decode: (reader) => ({ identities: reader.part(), operation: decodeOperation(reader) }),
    describe: ({ operation }) => ({ keys: [operation.path] }),
    run(tx, { identities, operation }): OperationResult {
      if (tx.outOfSpace && adds(operation)) return { error: ErrorCode.QuotaExceeded };
      const change = new TreeChange(tx, new SessionRequester(tx, identities));
      const admitted = admit(change, operation);
      if (admitted.kind === 'create') createBridgedParent(change, admitted);
      const result = change.apply(admitted);
      if (result.error === ErrorCode.Ok) change.commit();
      return result;
    },
  };
}

const PROCEDURES = {
  create: changeProcedure(3, 'create'),
  delete: changeProcedure(4, 'delete'),
  setData: changeProcedure(5, 'setData'),
  setAcl: changeProcedure(6, 'setAcl'),
} as const;

/** Applies all operations or none, and stops at the first failure. Returns a result for each. */
export const multi: Procedure<MultiArguments, readonly OperationResult[]> = {
  id: ProcedureFamily.ZooKeeper + 7,
  version: 1,
  name: 'zookeeper.multi',
  readOnly: false,
  decode(reader) {
    const identities = reader.part();
    const operations: TreeOperation[] = [];
    for (let left = reader.varint(); left > 0; left--) operations.push(decodeOperation(reader));
    return { identities, operations };
  },
  describe: ({ operations }) => ({ keys: operations.map(({ path }) => path) }),
  run(tx, { identities, operations }) {
    const adding = tx.outOfSpace ? operations.findIndex(adds) : -1;
    if (adding !== -1) return failedResults(operations.length, adding, ErrorCode.QuotaExceeded);
    const change = new TreeChange(tx, new SessionRequester(tx, identities));
    const results: OperationResult[] = [];
    for (const operation of operations) {
      const result = change.apply(admit(change, operation));
      if (result.error !== ErrorCode.Ok) {
        probe('multi undone');
        const isLost = operation.kind === 'check' && result.error === ErrorCode.NoNode;
        if (isLost && isSequential(operation.path)) tx.emit(FENCED_WRITE, 'zookeeper');
        return failedResults(operations.length, results.length, result.error);
      }
      results.push(result);
    }
    change.commit();
    return results;
  },
};

/** Removes a container or TTL node if it is still empty or expired at apply. */
const reap: Procedure<ByteString, boolean> = {
  id: ProcedureFamily.ZooKeeper + 8,
  version: 1,
  name: 'zookeeper.reap',
  readOnly: false,
  decode: (reader: BinaryReader) => reader.byteString(),
  describe: (path) => ({ keys: [path] }),
  run(tx, path) {
    const node = findNode(tx, path);
    if (node === undefined || node.children > 0) return false;
    const emptied = node.mode === NodeMode.Container && node.creates !== 0;
    const outlived = node.mode === NodeMode.Ttl && tx.time - node.modifiedAt > node.ttlMs;
    if (!emptied && !outlived) return false;
    const change = new TreeChange(tx, { identities: [], lease: 0 });
    change.remove(path);
    change.commit();
    return true;
  },
};

export const CHANGE_PROCEDURES = [...Object.values(PROCEDURES), multi, reap];

const scratch = new BinaryWriter(16_384);

/** `identities` comes from `encodeIdentities`. The caller owns the result. */
export function changeCommand(
  session: CommandSession,
  identities: Uint8Array,
  operation: Exclude<TreeOperation, { kind: 'check' }>,
  principal: Principal = ANONYMOUS,
): Uint8Array {
  const { id, version } = PROCEDURES[operation.kind];
  writeCommandHead(scratch.reset(), id, version, principal, session).bytes(identities);
  encodeOperation(scratch, operation);
  return scratch.cut();
}

export function multiCommand(
  session: CommandSession,
  identities: Uint8Array,
  operations: readonly TreeOperation[],
  principal: Principal = ANONYMOUS,
): Uint8Array {
  writeCommandHead(scratch.reset(), multi.id, multi.version, principal, session).bytes(identities);
  scratch.varint(operations.length);
  for (const operation of operations) encodeOperation(scratch, operation);
  return scratch.cut();
}

export function reapCommand(path: ByteString): Uint8Array {
  return writeCommandHead(scratch.reset(), reap.id, reap.version).byteString(path).cut();
}
