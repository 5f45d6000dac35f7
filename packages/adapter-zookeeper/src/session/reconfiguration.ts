import { mayAdminister, protocolCaller } from '@lockstep/listener';
import {
  auditMembership,
  type ChangeRefusal,
  changeMembership,
  type MembershipChange,
  newEtcdId,
} from '@lockstep/replica';
import { isSuperDigest } from '../local/authentication.ts';
import type { ReconfigRequest } from '../requests/codec.ts';
import { planReconfig } from '../requests/reconfig-plan.ts';
import { type Acl, permits } from '../state/acl.ts';
import { CONFIG_PATH, configVersion, NO_ENSEMBLE, serversOf } from '../state/cluster-config.ts';
import { findNode } from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import { Permission } from '../wire/opcodes.ts';
import type { SessionContext } from './context.ts';
import type { Pending, Requester } from './request-queue.ts';

type Caller = Pick<SessionContext, 'server' | 'identities' | 'wire' | 'timeoutMs'> & Requester;

const CODES: Readonly<Record<ChangeRefusal, number>> = {
  'unknown-member': ErrorCode.BadArguments,
  'no-learner': ErrorCode.BadArguments,
  'address-taken': ErrorCode.BadArguments,
  'id-taken': ErrorCode.ReconfigInProgress,
  'too-many-learners': ErrorCode.ReconfigInProgress,
  'too-few-started': ErrorCode.NewConfigNoQuorum,
  'not-in-sync': ErrorCode.NewConfigNoQuorum,
  unhealthy: ErrorCode.NewConfigNoQuorum,
};

/** A server that was just added needs a moment to start, and the next change may need it. */
const NOT_YET: ReadonlySet<ChangeRefusal> = new Set(['too-few-started', 'unhealthy']);
const RETRY_MS = 250;

/**
 * Runs ZooKeeper's `reconfig` as a sequence of membership changes. A new participant votes once it
 * has started and caught up.
 */
export function reconfigure(session: Caller, request: ReconfigRequest, pending: Pending): void {
  const { replica, reconfigEnabled } = session.server.settings;
  const end = (error: number): void => session.settle(pending, { error });
  if (!reconfigEnabled) {
    end(ErrorCode.ReconfigDisabled);
    return;
  }
  replica.readIndex({
    reached: () => {
      const changes = changesOf(session, request);
      if (typeof changes === 'number') end(changes);
      else applyInOrder(session, changes, pending);
    },
    failed: (error) => pending.failed(error),
  });
}

/** The changes to make, or an error code. The checks run in ZooKeeper's order. */
function changesOf(session: Caller, request: ReconfigRequest): MembershipChange[] | number {
  const { state, settings } = session.server;
  const { ensemble = NO_ENSEMBLE, random, isProtected } = settings;
  const { version } = request;
  if (version !== -1 && version !== configVersion(state)) return ErrorCode.BadVersion;
  const present = serversOf(state, ensemble);
  const changes = planReconfig(request, present, ensemble, () => newEtcdId(random));
  if (changes === undefined) return ErrorCode.BadArguments;
  const acl = findNode(state, CONFIG_PATH)?.acl ?? [];
  if (!permits(acl, Permission.Write, session)) return ErrorCode.NoAuth;
  const client = { trusted: session.wire.isTrusted?.(), authenticated: provedSecret(session, acl) };
  const isAllowed = (change: MembershipChange): boolean =>
    !('peerAddress' in change) ||
    session.wire.mayPlaceMember?.(change.peerAddress, client.authenticated) !== false;
  return mayAdminister(client, isProtected) && changes.every(isAllowed)
    ? changes
    : ErrorCode.NoAuth;
}

/** A digest identity is only a claim, so it does not name the caller. */
function callerOf({ identities, wire }: Caller): string {
  const user = identities.find(({ scheme }) => scheme === 'sasl' || scheme === 'x509');
  return protocolCaller('zookeeper', user?.id, wire.address);
}

/** Any client can claim a digest identity, so only one that the operator named authenticates it. */
function provedSecret({ identities, server }: Caller, acl: Acl): boolean {
  const { authentication } = server.settings;
  const { everybodyIsSuper } = authentication;
  // With skipACL any client can write its own digest into the ACL.
  const named = everybodyIsSuper === true ? [] : acl.filter(({ scheme }) => scheme === 'digest');
  return identities.some(
    ({ scheme, id }) =>
      scheme === 'sasl' ||
      (scheme === 'digest' &&
        (isSuperDigest(id, authentication) || named.some((entry) => entry.id === id))),
  );
}

/** A change that needs a server which is still starting is tried again until `retryUntilMs`. */
function applyInOrder(
  session: Caller,
  changes: readonly MembershipChange[],
  pending: Pending,
  retryUntilMs = 0,
): void {
  const [next, ...later] = changes;
  if (next === undefined) {
    session.settle(pending, { error: ErrorCode.Ok });
    return;
  }
  const { replica, clock } = session.server.settings;
  const record = auditMembership(replica.state, next, (act) =>
    session.server.settings.audit?.({ ...act, caller: callerOf(session) }),
  );
  changeMembership(replica, clock, next, (result) => {
    record(result);
    const nowMs = clock.monotonicMs();
    if (result.kind === 'changed') {
      // Pings wait behind this request, and clients give up after two thirds of the timeout.
      const untilMs = pending.head.arrivedMs + session.timeoutMs / 2;
      applyInOrder(session, later, pending, next.kind === 'add' ? untilMs : retryUntilMs);
    } else if (result.kind === 'failed') pending.failed(result.error);
    else if (NOT_YET.has(result.reason) && nowMs < retryUntilMs) {
      clock.setTimer(RETRY_MS, () => applyInOrder(session, changes, pending, retryUntilMs));
    } else session.settle(pending, { error: CODES[result.reason] });
  });
}
