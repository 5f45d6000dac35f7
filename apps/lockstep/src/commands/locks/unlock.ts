import type { UnlockReply, UnlockRequest } from '@lockstep/admin/api';
import { LockstepError, printable } from '@lockstep/model';
import { sendAny } from '../../client/admin-client.ts';
import { AdminFailure } from '../../client/admin-failure.ts';
import { printResult } from '../../client/output.ts';
import { formerLockOf, workNamed } from '../work/list.ts';
import { groupNote, stopCommand } from '../work/lock-notes.ts';
import { warnOfForwarding } from './locks.ts';
import { findPlainKeys } from './plain-keys.ts';

/** Takes a lock from its holder. With a token, only if that token still holds it. */
export async function unlock(
  addresses: readonly string[],
  request: UnlockRequest,
  json: boolean,
): Promise<void> {
  const { token: expected, force, reason } = request;
  if (expected === undefined && !force) {
    const why = 'pass the token that `lockstep locks` shows, or --force to release any holder';
    throw new LockstepError('INVALID_OPTION', 'unlock', 'a name without --token', why);
  }
  const work =
    (request.protocol ?? 'etcd') === 'etcd' ? await workNamed(addresses, request.name) : {};
  const { job, group } = work;
  const isFormer = job?.instances.some(({ id, isOld }) => isOld && id === `${job.holder?.token}`);
  const lock = isFormer ? formerLockOf(work) : request.name;
  const body = { name: lock, protocol: request.protocol, token: expected, force, reason };
  const reply = await sendAny<UnlockReply>(addresses, '/api/unlock', body).catch(async (error) => {
    const isFree =
      error instanceof AdminFailure && error.kind === 'rejected' && error.status === 404;
    if (isFree && group) {
      const step = 'Release one of those, or move all work off an instance with `lockstep drain`.';
      throw new AdminFailure(
        error.kind,
        error.address,
        `${groupNote(group.name)} ${step}`,
        true,
        404,
      );
    }
    throw isFree ? await withPlainKeys(addresses, request, error) : error;
  });
  const { protocol, name, holder, token, closed } = reply.released;
  const from = closed ? ', which was closed' : ` from ${holder} (token ${token})`;
  printResult(json, reply, `released ${protocol} lock '${name}'${from}`);
  if (job?.run?.outcome !== 'running' || job.holder?.token !== token) return;
  const step = `To end it: ${stopCommand(job.name)}`;
  console.error(printable(`lockstep: that was the run of a job, which is now repeated. ${step}`));
}

/** Even `--force` deletes no key that is not known to be a lock, because it may be a setting. */
async function withPlainKeys(
  addresses: readonly string[],
  { name, protocol }: UnlockRequest,
  failure: AdminFailure,
): Promise<AdminFailure> {
  const isWanted = (one: string): boolean => !protocol || one === protocol;
  if (isWanted('redis')) await warnOfForwarding(addresses);
  const keys = await findPlainKeys(addresses, name, isWanted);
  if (keys.length === 0) return failure;
  const advice = keys.map((one) => one.advice).join(' ');
  const message = `'${name}' is not held as a lock that Lockstep knows, so it stays. ${advice}`;
  return new AdminFailure(failure.kind, failure.address, message, true, failure.status);
}
