// What the operators' actions have in common.
import { SINCE } from '@lockstep/model';
import { commandLine, named } from '@lockstep/model/names';
import type { KeyWrite } from '@lockstep/replica';
import { reasonOf } from '../audit.ts';
import { submitWrite } from '../keys/key-access.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { OperatorNote } from './api.ts';
import type { WorkSource } from './source.ts';

const REASON_LENGTH_MAX = 500;

export const OLD_LIBRARY = 'a library of 0.11.0, which does not obey';

/** As the commands read it. */
export const utc = (at: number): string => new Date(at).toISOString().replace('.000', '');

export const showCommand = (name: string): string => commandLine`lockstep jobs show ${named(name)}`;

export function requireController({ replica }: WorkSource): void {
  const { featureLevel } = replica.state;
  if (featureLevel >= SINCE.controller) return;
  throw new ApiError(
    409,
    `this needs feature level ${SINCE.controller}, and the cluster has ${featureLevel}`,
    'upgrade all members, and then run `lockstep upgrade finalize`',
  );
}

/** A misspelt field must not turn one request into another. */
export function checkFields({ body }: ApiCall, known: readonly string[]): void {
  const all = ['action', 'reason', ...known];
  const unknown = Object.keys(body).find((field) => !all.includes(field));
  if (unknown !== undefined) {
    const field = JSON.stringify(unknown.slice(0, 100));
    throw new ApiError(400, `this action has no field ${field}`, `use ${all.join(', ')}`);
  }
  const { reason = '' } = body;
  if (typeof reason === 'string' && reason.length <= REASON_LENGTH_MAX) return;
  throw new ApiError(400, `reason must be a string of at most ${REASON_LENGTH_MAX} characters`);
}

export const noteOf = ({ body, tenant, caller }: ApiCall, at: number): OperatorNote => ({
  reason: reasonOf(body.reason) ?? '',
  by: tenant ? `tenant ${tenant.rights().name}` : caller,
  at,
});

/** Writes with the caller's rights, and audits that. False if a key has changed meanwhile. */
export async function writeAudited(
  { replica, store }: WorkSource,
  call: ApiCall,
  act: { readonly action: string; readonly subject: string },
  write: Omit<KeyWrite, 'keepsLease'>,
): Promise<boolean> {
  const command = store.encode(replica.state, { ...write, keepsLease: false });
  if ('refused' in command) throw new ApiError(400, command.refused);
  const audited = { ...act, reason: reasonOf(call.body.reason) };
  const [outcome] = await submitWrite(replica, call, store, 'put', command).catch((error) => {
    if (error.outcome === 'unknown') call.audit({ ...audited, outcome: 'unknown' });
    throw error;
  });
  if (outcome === 'changed') call.audit(audited);
  return outcome !== 'conflict';
}
