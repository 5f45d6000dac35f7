import type { Socket } from 'node:net';
import { describeSocket, isTrustedSocket, MemoryBudget } from '@lockstep/listener';
import { HTTP2_LIMITS } from '../../http2/limits.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import { FairGate } from '../../wire/fair-gate.ts';

/** What all connections of a server share. */
export interface Shared {
  readonly uploads: FairGate;
  readonly unfinished: MemoryBudget;
  /** Responses that clients have not read yet. */
  readonly unread: MemoryBudget;
}

export function createShared(): Shared {
  return {
    uploads: new FairGate(HTTP2_LIMITS.uploadBytesMax),
    unfinished: new MemoryBudget(HTTP2_LIMITS.unfinishedBytesMax),
    unread: new MemoryBudget(HTTP2_LIMITS.unreadBytesMax),
  };
}

/** The client of one connection. */
export class Peer {
  readonly shared: Shared;
  readonly connection: ClientConnection;
  readonly #socket: Socket;

  constructor(socket: Socket, connection: ClientConnection, shared: Shared) {
    this.connection = connection;
    this.#socket = socket;
    this.shared = shared;
  }

  get origin(): string {
    return describeSocket(this.#socket);
  }

  get trusted(): boolean {
    return isTrustedSocket(this.#socket);
  }

  get certificateName(): string | undefined {
    return this.connection.certificateName;
  }
}
