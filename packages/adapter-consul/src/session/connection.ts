import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { certificateNameOf } from '@lockstep/listener';
import { EMPTY_BYTES, type LeaseHandle, type Principal, unmappedIp } from '@lockstep/model';
import {
  type Client,
  type ClientDescription,
  type Clients,
  type Connection,
  type Flow,
  NOT_TIMED,
} from '@lockstep/replica';
import type { Call, Permit, Query, Reply } from '../wire/call.ts';
import { NO_QUERY } from '../wire/target.ts';
import type { Relay } from './raw-targets.ts';

/** Listings know this many of the sessions that one connection renews. */
const LEASES_MAX = 1024;
/** The objects of one request. */
const CALL_BYTES = 4096;

/** One socket of the port, as the scheduler and the listings of clients see it. */
export class HttpConnection implements Connection {
  readonly protocol = 'consul';
  readonly host: string;
  readonly port: number | undefined;
  readonly client: Client;
  readonly flow: Flow;
  /** Its calls, oldest first, until their replies are sent. */
  readonly calls: HttpCall[] = [];
  /** Calls start in the order of their arrival, although a later one may be complete first. */
  readonly unstarted: HttpCall[] = [];
  /** The common name of a verified client certificate. */
  readonly certificateName: string | undefined;
  /** Whose its latest request was. `mixed`: an earlier client's request was still open. */
  identity: 'anonymous' | 'exempt' | 'tenant' | 'mixed' = 'anonymous';
  userAgent: string | undefined;
  /** Its next reply closes it. */
  isDismissed = false;
  readonly socket: Socket;
  /** Set once the socket's own parser has failed at a raw target. */
  relay: Relay | undefined;
  /** The most recently renewed comes last. */
  #leases: Set<LeaseHandle> | undefined;

  constructor(socket: Socket, clients: Clients) {
    this.socket = socket;
    this.host = unmappedIp(socket.remoteAddress ?? '');
    this.port = socket.remotePort;
    this.certificateName = certificateNameOf(socket);
    this.client = clients.connect(this);
    this.flow = this.client.newFlow();
  }

  describe(): ClientDescription {
    const leases = this.#leases ?? [];
    return {
      user: this.client.tenant,
      library: this.userAgent,
      get leases() {
        return [...leases];
      },
    };
  }

  heldBytes(): number {
    let bytes = this.socket.writableLength;
    for (const { heldBytes, response } of this.calls) {
      if (response.writableFinished) continue;
      // A pipelined response has no socket until its turn.
      bytes += CALL_BYTES + heldBytes + (response.socket === null ? response.writableLength : 0);
    }
    return bytes;
  }

  close(): void {
    this.socket.destroy();
  }

  renews(lease: LeaseHandle): void {
    this.#leases ??= new Set();
    this.#leases.delete(lease);
    this.#leases.add(lease);
    if (this.#leases.size > LEASES_MAX) this.#leases.delete(this.#leases.values().next().value!);
  }
}

/** What a call needs of the server. */
export interface CallHost {
  answer(call: HttpCall, reply: Reply): void;
  listingPermit(call: HttpCall): Permit;
}

export class HttpCall implements Call {
  readonly method: string;
  path = '';
  query: Query = NO_QUERY;
  body = EMPTY_BYTES;
  onAbandoned: (() => void) | undefined = undefined;
  answerEarly: Call['answerEarly'] = undefined;
  /** This call's share of REQUESTS_BYTES_MAX. */
  heldBytes = 0;
  begun = NOT_TIMED;
  principal: Principal | undefined = undefined;
  revision: Call['revision'] = undefined;
  isReceived = false;
  isRefused = false;
  isAnswered = false;
  uploadPermit: Permit | undefined = undefined;
  listingPermit: Permit | undefined = undefined;
  readonly arrival: Call['arrival'];
  readonly connection: HttpConnection;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly #host: CallHost;

  constructor(host: CallHost, connection: HttpConnection, response: ServerResponse) {
    this.#host = host;
    this.connection = connection;
    this.arrival = connection.client.input.before(0);
    this.request = response.req;
    this.response = response;
    this.method = response.req.method ?? '';
  }

  get isAbandoned(): boolean {
    return !this.connection.socket.writable;
  }

  /** Go's HTTP client repeats a read only if its connection has been used before. */
  get isUnrepeatable(): boolean {
    const { client, userAgent = '' } = this.connection;
    const isFirst = client.requests === 1 && this.response.shouldKeepAlive;
    return isFirst && userAgent.startsWith('Go-http-client/');
  }

  get flow(): Flow {
    return this.connection.flow;
  }

  get slot(): Permit {
    this.listingPermit ??= this.#host.listingPermit(this);
    return this.listingPermit;
  }

  renews(lease: LeaseHandle): void {
    this.connection.renews(lease);
  }

  reply(reply: Reply): void {
    this.#host.answer(this, reply);
  }
}
