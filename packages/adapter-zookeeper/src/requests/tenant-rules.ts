// What a tenant may ask for. A request type without a rule is closed to tenants.
import type { ByteString } from '@lockstep/model';
import type { Tenant, Use } from '@lockstep/tenants';
import { CONFIG_PATH } from '../state/cluster-config.ts';
import type { TreeOperation } from '../state/operations.ts';
import { ZOOKEEPER_NAMES } from '../state/tenant-names.ts';
import { ErrorCode } from '../wire/errors.ts';
import { OpCode } from '../wire/opcodes.ts';
import type { ReadRequest, Request, SetWatchesRequest } from './codec.ts';

/**
 * - `anyone`: needs no login.
 * - `session`: is about the connection's own session, and names no node of another.
 * - `paths`: each path in the request is checked.
 */
type Rule = 'anyone' | 'session' | 'paths' | 'closed';

export const TENANT_RULES: ReadonlyMap<number, Rule> = new Map<number, Rule>([
  [OpCode.Auth, 'anyone'],
  [OpCode.Sasl, 'anyone'],
  [OpCode.Ping, 'anyone'],
  [OpCode.CloseSession, 'anyone'],
  [OpCode.WhoAmI, 'session'],
  [OpCode.GetEphemerals, 'session'],
  [OpCode.Create, 'paths'],
  [OpCode.Create2, 'paths'],
  [OpCode.CreateContainer, 'paths'],
  [OpCode.CreateTtl, 'paths'],
  [OpCode.Delete, 'paths'],
  [OpCode.SetData, 'paths'],
  [OpCode.SetAcl, 'paths'],
  [OpCode.Multi, 'paths'],
  [OpCode.Exists, 'paths'],
  [OpCode.GetData, 'paths'],
  [OpCode.GetAcl, 'paths'],
  [OpCode.GetChildren, 'paths'],
  [OpCode.GetChildren2, 'paths'],
  [OpCode.GetAllChildrenNumber, 'paths'],
  [OpCode.MultiRead, 'paths'],
  [OpCode.Sync, 'paths'],
  [OpCode.AddWatch, 'paths'],
  [OpCode.SetWatches, 'paths'],
  [OpCode.SetWatches2, 'paths'],
  [OpCode.CheckWatches, 'paths'],
  [OpCode.RemoveWatches, 'paths'],
  [OpCode.Check, 'closed'],
  [OpCode.Reconfig, 'closed'],
]);

export const NO_AUTH: Request = { kind: 'refused', error: ErrorCode.NoAuth };
const TOO_MANY_WATCHES = { kind: 'refused', error: ErrorCode.QuotaExceeded } as const;

/** The tenant of one request. */
export interface Confinement {
  readonly tenant: Tenant;
  /** Takes one watch from the tenant's limit. */
  mayWatch(): boolean;
  refused(path: ByteString): void;
}

/** Curator follows the list of servers, so every tenant may read it. */
export const maySee = (tenant: Tenant, path: ByteString): boolean =>
  tenant.may('read', ZOOKEEPER_NAMES, path) || path === CONFIG_PATH;

function may(within: Confinement, use: Use, path: ByteString): boolean {
  const { tenant } = within;
  const isAllowed = use === 'read' ? maySee(tenant, path) : tenant.may(use, ZOOKEEPER_NAMES, path);
  if (!isAllowed) within.refused(path);
  return isAllowed;
}

/** Libraries check that each ancestor of a node exists before they create it. */
const isAncestor = ({ tenant }: Confinement, path: ByteString): boolean =>
  !maySee(tenant, path) &&
  tenant
    .prefixes('read', ZOOKEEPER_NAMES)
    .some((one) => path === '/' || one.startsWith(`${path}/`));

function mayApply(within: Confinement, operation: TreeOperation): boolean {
  // `/pay` with a sequence number appended is outside `/pay`.
  const suffix = operation.kind === 'create' && operation.sequential ? '0' : '';
  return may(within, operation.kind === 'check' ? 'read' : 'write', operation.path + suffix);
}

/** Returns the request to run in place of one whose rule is `paths`. */
export function confine(within: Confinement, request: Request): Request {
  switch (request.kind) {
    case 'refused':
      return request;
    case 'change':
      return mayApply(within, request.operation) ? request : NO_AUTH;
    case 'multi': {
      const refuse = (one: TreeOperation) => ({ ...one, refusal: ErrorCode.NoAuth });
      const operations = request.operations.map((one) =>
        mayApply(within, one) ? one : refuse(one),
      );
      return { ...request, operations };
    }
    case 'read':
      return confineRead(within, request);
    case 'multiRead': {
      const refuse = (one: ReadRequest): ReadRequest => ({ ...one, shows: 'nothing' });
      const reads = request.reads.map((one) => (may(within, 'read', one.path) ? one : refuse(one)));
      return { ...request, reads };
    }
    case 'sync': {
      const path = request.path ?? '/';
      return isAncestor(within, path) || may(within, 'read', path) ? request : NO_AUTH;
    }
    case 'addWatch':
      if (!may(within, 'read', request.path)) return NO_AUTH;
      return within.mayWatch() ? request : TOO_MANY_WATCHES;
    case 'checkWatches':
    case 'removeWatches':
      return may(within, 'read', request.path) ? request : NO_AUTH;
    case 'setWatches':
      return confineWatches(within, request);
    default:
      return NO_AUTH;
  }
}

function confineRead(within: Confinement, request: ReadRequest): Request {
  const { type, path, watch } = request;
  if (type === OpCode.Exists && !watch && isAncestor(within, path)) {
    return { ...request, shows: 'existence' };
  }
  if (!may(within, 'read', path)) return NO_AUTH;
  return !watch || within.mayWatch() ? request : TOO_MANY_WATCHES;
}

/**
 * Clients ignore an error in this reply, and would wait for ever for the watches that it refused.
 * So a foreign path does not stop the others, and the limit on watches closes the connection.
 */
function confineWatches(within: Confinement, request: SetWatchesRequest): Request {
  let error: number = ErrorCode.Ok;
  let fits = true;
  const own = (paths: readonly ByteString[]): ByteString[] => {
    const kept = paths.filter((path) => may(within, 'read', path));
    if (kept.length < paths.length) error = ErrorCode.NoAuth;
    fits &&= kept.every(() => within.mayWatch());
    return kept;
  };
  const { kind, since, data, exist, child, persistent, recursive } = request;
  const oneShot = { data: own(data), exist: own(exist), child: own(child) };
  const lasting = { persistent: own(persistent), recursive: own(recursive) };
  return fits
    ? { kind, since, ...oneShot, ...lasting, error }
    : { ...TOO_MANY_WATCHES, closes: true };
}
