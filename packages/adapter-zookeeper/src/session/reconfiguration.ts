import { mayAdminister } from '@lockstep/listener';
import { utf8Text } from '@lockstep/model';
import {
  type ChangeRefusal,
  changeMembership,
  isPeerAddress,
  type MembershipChange,
  newEtcdId,
} from '@lockstep/replica';
import type { MemberRecord } from '@lockstep/state-machine';
import type { ReconfigRequest } from '../requests/codec.ts';
import { type Acl, permits } from '../state/acl.ts';
import {
  CONFIG_PATH,
  configVersion,
  parseServerLines,
  type ServerLine,
} from '../state/cluster-config.ts';
import { findNode } from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import { Permission } from '../wire/opcodes.ts';
import type { Pending } from './request-queue.ts';
import type { Session } from './session.ts';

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

/**
 * ZooKeeper's `reconfig` as changes of the cluster's members, one after the other: who leaves goes
 * last. A member that joins gets the cluster's next id, whatever number the request gives it; it
 * votes by itself once it is started and has caught up.
 */
export function reconfigure(session: Session, request: ReconfigRequest, pending: Pending): void {
  const { replica, reconfigEnabled } = session.door.settings;
  const end = (error: number): void => session.settle(pending, { error });
  if (!reconfigEnabled) {
    end(ErrorCode.ReconfigDisabled);
    return;
  }
  replica.barrier({
    reached: () => {
      const changes = changesOf(session, request);
      if (typeof changes === 'number') end(changes);
      else inTurn(session, changes, pending);
    },
    failed: (error) => pending.failed(error),
  });
}

/** What has to be done, or the error that forbids it. */
function changesOf(session: Session, request: ReconfigRequest): MembershipChange[] | number {
  const { state } = session.door;
  const acl = findNode(state, CONFIG_PATH)?.acl ?? [];
  if (!permits(acl, Permission.Write, () => session.identities)) return ErrorCode.NoAuth;
  const client = { trusted: session.wire.trusted, authenticated: provedSecret(session, acl) };
  if (!mayAdminister(client, session.door.settings.isProtected)) return ErrorCode.NoAuth;
  const { version } = request;
  if (version !== -1 && version !== configVersion(state)) return ErrorCode.BadVersion;
  const present = state.members();
  const whole = utf8Text(Buffer.from(request.members, 'latin1'));
  const joining = parseServerLines(whole || utf8Text(Buffer.from(request.joining, 'latin1')));
  const leaving = request.leaving.split(',').filter((id) => id.trim() !== '');
  if (joining === undefined || !leaving.every((id) => /^\s*\d+\s*$/.test(id))) {
    return ErrorCode.BadArguments;
  }
  if (!joining.every(({ peerAddress }) => isPeerAddress(peerAddress))) {
    return ErrorCode.BadArguments;
  }
  const goes = ({ id, peerAddress }: MemberRecord): boolean =>
    whole === ''
      ? leaving.some((text) => Number(text) === id)
      : !joining.some((line) => line.id === id || line.peerAddress === peerAddress);
  const { random } = session.door.settings;
  return [
    ...joining.flatMap((line) => joiningChange(line, present, () => newEtcdId(random))),
    ...present.filter(goes).map(({ id }) => ({ kind: 'remove' as const, member: id })),
  ];
}

/** Any client can claim a digest identity: only one that the operator named proves something. */
function provedSecret({ identities, door }: Session, acl: Acl): boolean {
  const { superDigest, everybodyIsSuper } = door.settings.authentication;
  // With skipACL any client can write its own digest into the ACL.
  const named = everybodyIsSuper === true ? [] : acl.filter(({ scheme }) => scheme === 'digest');
  return identities.some(
    ({ scheme, id }) =>
      scheme === 'sasl' ||
      (scheme === 'digest' && (id === superDigest || named.some((entry) => entry.id === id))),
  );
}

/** Nothing for a member that is there as it shall be. */
function joiningChange(
  { id, peerAddress, learner }: ServerLine,
  present: readonly MemberRecord[],
  newId: () => bigint,
): MembershipChange[] {
  const known = present.find((member) => member.id === id || member.peerAddress === peerAddress);
  if (known === undefined) return [{ kind: 'add', etcdId: newId(), peerAddress, learner }];
  if (known.peerAddress !== peerAddress) return [{ kind: 'update', member: known.id, peerAddress }];
  return known.learner && !learner ? [{ kind: 'promote', member: known.id }] : [];
}

function inTurn(session: Session, changes: readonly MembershipChange[], pending: Pending): void {
  const [next, ...later] = changes;
  if (next === undefined) {
    session.settle(pending, { error: ErrorCode.Ok });
    return;
  }
  const { replica, clock } = session.door.settings;
  changeMembership(replica, clock, next, (result) => {
    if (result.kind === 'changed') inTurn(session, later, pending);
    else if (result.kind === 'failed') pending.failed(result.error);
    else session.settle(pending, { error: CODES[result.reason] });
  });
}
