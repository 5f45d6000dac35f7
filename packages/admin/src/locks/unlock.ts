import type { ByteString } from '@lockstep/model';
import { caughtUp } from '@lockstep/replica';
import type { Lock, UnlockReply } from '../api.ts';
import { wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import { mayNotChange, submitAsCaller } from '../tenants/tenant-writes.ts';
import { wholeName } from './abbreviation.ts';
import { BY_TENANT } from './lock-log.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { requireSource } from './lock-query.ts';
import { holderOrWaiterOf, type LockSource } from './lock-source.ts';

const REASON_LENGTH_MAX = 2000;
const TOKENS_SHOWN = 20;

interface Place {
  readonly source: LockSource;
  readonly key: ByteString;
}

const conflict = (message: string): ApiError =>
  new ApiError(409, message, 'check the holder with `lockstep locks`');

/**
 * `POST /api/unlock`. The command names the tokens to remove, even with `force`, so it cannot
 * remove a holder that got the lock after this member read it.
 */
export async function unlock(monitor: LockMonitor, call: ApiCall): Promise<UnlockReply> {
  const { name: given, token, reason, sources } = parseRequest(monitor, call.body);
  const { replica } = monitor;
  const clusterMs = await caughtUp(replica);
  await monitor.loaded();
  const { tenant } = call;
  const name = await wholeName(monitor, call, given);
  const asked = sources
    .map((source) => ({ source, key: monitor.tenants.keyFor(tenant, source, name) }))
    .filter(({ source, key }) => monitor.tenants.shows(tenant, source, key));
  const { source, key, lock } = findHeld(asked, name, clusterMs);
  if (tenant !== undefined) {
    if (!monitor.tenants.shows(tenant, source, key, 'write'))
      throw mayNotChange(tenant, 'this lock');
    if (lock.closed) throw mayNotChange(tenant, 'a lock-delay', 'wait, or ask an administrator');
  }
  if (lock.blockedBy !== undefined && lock.token === 0) {
    const error = `lock '${name}' has no holder: its waiters wait for '${lock.blockedBy}'`;
    throw new ApiError(409, error, 'delete or move that key, or give the lock another name');
  }
  const holders = source.inspector.holders(key, clusterMs).map(holderOrWaiterOf);
  // A closed lock has a token and no holder.
  const held = new Set([lock.token, ...holders.flatMap((holder) => holder.token ?? [])]);
  if (token !== undefined && !held.has(token)) {
    const shown = [...held].slice(0, TOKENS_SHOWN).join(', ');
    throw conflict(`lock '${name}' is held with token ${shown}, not ${token}`);
  }
  const tokens = token === undefined ? [...held] : [token];
  const audit = (action: string): void => {
    const subject = `${source.protocol} ${name} (token ${tokens.join(', ')})`;
    call.audit({ action, subject, reason: reason || undefined });
  };
  // The bridge's own release would bypass the rules of the holder's protocol.
  const [{ inspector, protocol }, at] = tenant
    ? monitor.places.unbridged(source, key)
    : [source, key];
  const command = inspector.releaseCommand(at, tokens, tenant ? BY_TENANT : call.caller, reason);
  const submitted = submitAsCaller(replica, call, `unlock ${protocol}`, command);
  const outcome = await submitted.catch((error: { outcome?: string }) => {
    if (error.outcome === 'unknown') audit('release lock (outcome unknown)');
    throw error;
  });
  if (outcome.kind === 'void') {
    throw new ApiError(503, `the release was not applied (${outcome.reason})`, 'try again');
  }
  if (
    outcome.result === 0 &&
    tenant &&
    inspector.holders(at, clusterMs).some((one) => one.token === tokens[0])
  ) {
    throw mayNotChange(tenant, 'this lock', 'an ACL protects its holder; ask an administrator');
  }
  if (outcome.result === 0)
    throw conflict(`lock '${name}' is no longer held with token ${tokens[0]}`);
  audit('release lock');
  const other = token === lock.token ? undefined : holders.find((one) => one.token === token);
  const released = other === undefined ? lock : { ...lock, holder: other.owner, token: token! };
  return { released, revision: outcome.revision };
}

function parseRequest(monitor: LockMonitor, body: ApiCall['body']) {
  const { name, protocol } = body;
  const force = body.force ?? false;
  const reason = body.reason ?? '';
  if (typeof name !== 'string') throw new ApiError(400, 'name must be a string');
  if (typeof force !== 'boolean') throw new ApiError(400, 'force must be true or false');
  if (typeof reason !== 'string' || reason.length > REASON_LENGTH_MAX) {
    throw new ApiError(400, `reason must be a string of at most ${REASON_LENGTH_MAX} characters`);
  }
  const token = wholeNumber('token', body.token);
  if (token === undefined && !force) {
    throw new ApiError(400, 'token or force is required', '`lockstep locks` shows the token');
  }
  const sources = (protocol ?? '') === '' ? monitor.sources : [requireSource(monitor, protocol)];
  return { name, token, reason, sources };
}

function findHeld(
  candidates: readonly Place[],
  name: string,
  clusterMs: number,
): Place & { lock: Lock } {
  const find = (withPlainKeys: boolean) =>
    candidates.flatMap(({ source, key }) => {
      const lock = source.lock(key, clusterMs, withPlainKeys);
      return lock === undefined || (lock.token === 0 && lock.waiters > 0 && !lock.blockedBy)
        ? []
        : { source, key, lock };
    });
  const locks = find(false);
  const [first, ...others] = locks.length > 0 ? locks : find(true);
  if (first === undefined) {
    throw new ApiError(404, `lock '${name}' is not held`, '`lockstep locks` lists the held locks');
  }
  if (others.length === 0) return first;
  const protocols = [first, ...others].map(({ source }) => source.protocol).join(' and ');
  throw new ApiError(409, `${protocols} each have a lock '${name}'`, 'name the protocol');
}
