import type { IncomingMessage } from 'node:http';
import type { Caller, Client } from '@lockstep/replica';
import { tokenOf } from '../guard.ts';
import { clientOf } from './admin-client.ts';

/** The sender of a command from the admin port, as the record of a change names it. */
export class AdminCaller implements Caller {
  readonly client: Client | undefined;
  readonly login: string | undefined;
  readonly reason: string | undefined;
  readonly #request: IncomingMessage;

  constructor(request: IncomingMessage, reason: string | undefined) {
    this.client = clientOf(request.socket);
    this.login = tokenOf(request)?.proofOf(request);
    this.reason = reason;
    this.#request = request;
  }

  get isGone(): boolean {
    return this.#request.socket.destroyed;
  }
}
