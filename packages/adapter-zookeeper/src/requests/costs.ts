// Estimates of a request's work, made before it runs.
import type { LeaseHandle } from '@lockstep/model';
import { changesMs } from '@lockstep/model';
import type { Estimate } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { findNode } from '../state/tree.ts';
import { OpCode } from '../wire/opcodes.ts';
import type { ReadRequest, Request } from './codec.ts';

/**
 * A read between two writes of its connection runs inside apply, where the scheduler cannot delay
 * it. So a connection's next request waits while its queued reads cost this many small ones.
 */
export const QUEUED_READS_MAX = 1000;
const CHILDREN_PER_READ = 16;
const BYTES_PER_READ = 4096;
const FRAME_BYTES_PER_READ = 16;

/** The cost of answering a request that is not a write, in small reads. */
export function readCostOf(state: StateView, request: Request, frameBytes: number): number {
  switch (request.kind) {
    case 'read':
      return 1 + extraCostOf(state, request);
    case 'multiRead':
      return request.reads.reduce((sum, read) => sum + 1 + extraCostOf(state, read), 1);
    case 'setWatches':
      return Math.ceil(frameBytes / FRAME_BYTES_PER_READ);
    default:
      return 1;
  }
}

function extraCostOf(state: StateView, { type, path }: ReadRequest): number {
  if (type === OpCode.Exists) return 0;
  if (type === OpCode.GetEphemerals || type === OpCode.GetAllChildrenNumber) {
    return QUEUED_READS_MAX;
  }
  const node = findNode(state, path || '/');
  if (node === undefined) return 0;
  if (type === OpCode.GetAcl) return node.acl.length;
  const isData = type === OpCode.GetData;
  return Math.floor(isData ? node.dataBytes / BYTES_PER_READ : node.children / CHILDREN_PER_READ);
}

const CHANGE_KINDS = {
  create: 'zookeeper create',
  delete: 'zookeeper delete',
  setData: 'zookeeper setData',
  setAcl: 'zookeeper setAcl',
} as const;

export function writeKindOf(request: Request): string {
  if (request.kind === 'change') return CHANGE_KINDS[request.operation.kind];
  return request.kind === 'multi' ? 'zookeeper multi' : 'zookeeper closeSession';
}

/** Undefined for a single change. */
export function estimateWrite(
  state: StateView,
  request: Request,
  lease: LeaseHandle,
): Estimate | undefined {
  if (request.kind === 'change') return undefined;
  const nodes =
    request.kind === 'multi' ? request.operations.length : (state.lease(lease)?.keyCount ?? 0);
  return { dataMs: changesMs(nodes) };
}
