// A tenant's commands carry its principal, so apply checks them like those of its other clients.

import { decodeCommand, encodeCommand } from '@lockstep/model';
import { type Replica, submitted } from '@lockstep/replica';
import {
  CHANGED_MEANWHILE,
  type CommandOutcome,
  type Condition,
  TENANT_FULL,
} from '@lockstep/state-machine';
import { reasonOf } from '../audit.ts';
import { withAdminAuthor } from '../changes/authors.ts';
import { AdminCaller } from '../clients/admin-caller.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { TenantCaller } from './tenant-scope.ts';

export const mayNotChange = (
  tenant: TenantCaller,
  what: string,
  hint = 'a tenant changes only the keys and locks under its own prefixes',
): ApiError => new ApiError(403, `tenant ${tenant.rights().name} may not change ${what}`, hint);

/** Submits with the caller's rights. A tenant's command waits for the scheduler, as that `kind`. */
export async function submitAsCaller(
  replica: Replica,
  { tenant, request, body }: ApiCall,
  kind: string,
  command: Uint8Array,
  condition?: Condition,
): Promise<CommandOutcome> {
  const caller = new AdminCaller(request, reasonOf(body.reason));
  const withAuthor = (bare: Uint8Array) => withAdminAuthor(replica, bare, caller, condition);
  if (tenant === undefined) return submitted(replica, withAuthor(command), caller);
  if (tenant.principal === undefined) throw mayNotChange(tenant, 'anything');
  const own = withAuthor(encodeCommand({ ...decodeCommand(command), principal: tenant.principal }));
  const flow = caller.client!.newFlow();
  // If the connection closes first, the flow drops the command and the request with it.
  const outcome = await new Promise<CommandOutcome>((applied, failed) =>
    flow.write(`admin ${kind}`, own.length, () => flow.submit(own, { applied, failed, caller })),
  ).finally(() => flow.close());
  if (outcome.kind !== 'void' || outcome.cause === CHANGED_MEANWHILE) return outcome;
  if (outcome.reason === 'denied') throw mayNotChange(tenant, 'a name that this request needs');
  if (outcome.cause !== TENANT_FULL) return outcome;
  throw new ApiError(507, TENANT_FULL, 'delete keys, or ask an administrator for a larger quota');
}
