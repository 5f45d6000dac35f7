import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import {
  commonNameOf,
  describeSocket,
  isTrustedSocket,
  MemoryBudget,
  WorkQueue,
} from '@lockstep/listener';
import type { Scheduler } from '@lockstep/model';
import { HTTP2_LIMITS } from '../../http2/limits.ts';
import type { EtcdPorts } from '../../wire/call.ts';

/** What all connections of a server share. */
export interface Shared {
  /** Requests are started in slices, since one chunk may hold thousands. */
  readonly workQueue: WorkQueue;
  readonly scheduler: Scheduler;
  readonly unfinished: MemoryBudget;
  /** Responses that clients have not read yet. */
  readonly unread: MemoryBudget;
}

export function createShared(ports: EtcdPorts): Shared {
  return {
    scheduler: ports.scheduler,
    workQueue: new WorkQueue(ports),
    unfinished: new MemoryBudget(HTTP2_LIMITS.unfinishedBytesMax),
    unread: new MemoryBudget(HTTP2_LIMITS.unreadBytesMax),
  };
}

/** The client of one connection. */
export class Peer {
  readonly shared: Shared;
  readonly #socket: Socket;

  constructor(socket: Socket, shared: Shared) {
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
    const socket = this.#socket;
    const isKnown = socket instanceof TLSSocket && socket.authorized;
    return isKnown ? commonNameOf(socket.getPeerCertificate()) : undefined;
  }
}
