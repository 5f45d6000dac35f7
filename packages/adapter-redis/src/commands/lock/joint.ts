// The parts of LOCK HOLD and LOCK TURN that LOCK ACQUIRE lacks. See docs/internals/locks.md.
import { type ByteString, NO_LEASE } from '@lockstep/model';
import { type JointClaim, jointHoldAt, planJoint } from '@lockstep/state-machine';
import type { ClientSession } from '../../local/client-session.ts';
import type { Execution } from '../../state/command.ts';
import { heldLock, parseToken } from '../../state/fence.ts';
import { DATABASES } from '../../state/keyspace-numbers.ts';
import { keyspaceOf } from '../../state/keyspaces.ts';
import type { AcquireOptions } from '../../values/lock-options.ts';
import { CommandError, SYNTAX_ERROR } from '../../wire/errors.ts';
import { type ErrorReply, error, type Reply } from '../../wire/reply.ts';

function planOf({ reader, db, tenant }: Execution, name: ByteString): ReturnType<typeof planJoint> {
  return db === (tenant?.database ?? 0)
    ? planJoint(reader, name, 'key', tenant)
    : { kind: 'alone' };
}

/** Undefined if the Redis lock is all that the name stands for. */
export function jointClaimOf(
  execution: Execution,
  name: ByteString,
  { meta, session, shared, reentrant, unfair }: AcquireOptions,
): JointClaim | undefined {
  if (session || shared || reentrant || unfair) throw new CommandError(SYNTAX_ERROR);
  if (execution.db >= DATABASES) throw new CommandError('NOHOLD a Redlock port has only one vote');
  const plan = planOf(execution, name);
  if (plan.kind === 'refused') throw new CommandError(`NOHOLD ${plan.why}`);
  return plan.kind === 'joint' ? { key: '', value: meta, lease: NO_LEASE } : undefined;
}

/** Only the member knows its ports' logins. A tenant's names are checked at apply. */
export function etcdLoginRefusal(session: ClientSession, name: ByteString): ErrorReply | undefined {
  if (session.tenant !== undefined || session.db !== 0 || session.mayLockIn('etcd'))
    return undefined;
  if (planJoint(session.server.replica.state, name, 'key', undefined).kind === 'alone') return;
  return error("NOHOLD etcd's keys need a login of their own, and the lock needs one of them");
}

/** LOCK TURN key token. */
export function turn(execution: Execution, argv: readonly ByteString[]): Reply {
  const name = argv[2]!;
  if (parseToken(argv[3]!) !== heldLock(execution, name)?.token) return ['lost'];
  const hold = jointHoldAt(execution.reader, keyspaceOf(execution.db), name);
  // A request for a bridged lock gets only the Redis lock, if the bridge is removed while it waits.
  if (hold === undefined) return [planOf(execution, name).kind === 'alone' ? 'held' : 'lost'];
  // Another client writes the etcd key again to ask for a step-down.
  if (hold.queued.version > 1) return ['step-down'];
  const blocker = hold.blocker();
  return blocker === undefined ? ['held'] : [blocker.kind, blocker.key];
}
