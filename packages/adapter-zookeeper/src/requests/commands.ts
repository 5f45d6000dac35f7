import type { CommandSession, Principal } from '@lockstep/model';
import { changeCommand, multiCommand } from '../procedures/changes.ts';
import { closeSessionCommand } from '../procedures/sessions.ts';
import type { Request } from './codec.ts';

/** Undefined for a request that does not go through the log. The caller owns the result. */
export function commandOf(
  request: Request,
  session: CommandSession,
  identities: Uint8Array,
  principal: Principal,
): Uint8Array | undefined {
  switch (request.kind) {
    case 'closeSession':
      return closeSessionCommand(session);
    case 'multi':
      return multiCommand(session, identities, request.operations, principal);
    case 'change':
      return changeCommand(session, identities, request.operation, principal);
    default:
      return undefined;
  }
}
