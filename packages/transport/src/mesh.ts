import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo, LookupFunction, Socket } from 'node:net';
import {
  admit,
  bind,
  type Credentials,
  createHttpServer,
  type Listener,
  RefusalLog,
} from '@lockstep/listener';
import {
  type Incarnation,
  invariant,
  type LinkInfo,
  type LockstepError,
  type MemberId,
  type Network,
  type NetworkHandler,
  type PeerAddress,
} from '@lockstep/model';
import { type WebSocket, WebSocketServer } from 'ws';
import { Connection, type ConnectionEvents } from './connection.ts';
import { ConnectionLimiter, limitConnections, originOf } from './connection-limiter.ts';
import { Dialler } from './dialler.ts';
import { type FeatureLevels, type Handshake, PEER_PROTOCOL } from './handshake.ts';
import { Admission, type Verify } from './handshake-checks.ts';
import {
  isUsable,
  LOCATION_LIFE_MS,
  LOCATIONS_HEADER,
  type Location,
  ownLocation,
} from './locations.ts';
import { MemberCertificates, NOT_A_MEMBER } from './member-certificate.ts';
import {
  type Channel,
  diallersOf,
  guestsAmong,
  holdsOwn,
  newPeer,
  type Peer,
  type PeerTraffic,
} from './peer.ts';

const UNSENT_BYTES_MAX = 64 * 1024 * 1024;
const FRAME_BYTES_MAX = 64 * 1024 * 1024;
const ALIVE_CHECK_MS = 3000;
/** A handshake needs a few hundred bytes. A connection that sends far more is not a member's. */
const HANDSHAKE_BYTES_MAX = 16 * 1024;
/** Limit on incoming connections without a handshake. Each may stay for a few seconds. */
const HANDSHAKES_MAX = 64;
const SOCKETS_MAX = 512;
/** Limits per address. They are high because all members may share one machine or address. */
const HANDSHAKES_MAX_EACH = 16;
const SOCKETS_MAX_EACH = 256;
/** Limit on connected members that `setPeers` has not named, such as recently added ones. */
const GUESTS_MAX = 16;
const HTTP_LIMITS = {
  headersTimeout: 5000,
  requestTimeout: 5000,
  connectionsCheckingInterval: 1000,
};
/** The default election timeout. */
const DIAL_PATIENCE_MS = 1000;

/** How a handshake ends when the peer is still starting, or both sides connected at once. */
const HARMLESS =
  /disconnected \(1006\)$|ECONNRESET|EPIPE|already has an outgoing connection|newer connection is/;
/** Refusals that every further attempt will meet too. They count as failed connections. */
const NEEDS_OPERATOR = /check addresses$| feature level \d/;

export interface MeshOptions {
  /** `host:port` to listen on; port 0 picks a free one. */
  readonly listen: string;
  /** More addresses to listen on. */
  readonly listenAlso?: readonly string[];
  /** Flag named in the error when the address is in use. */
  readonly listenFlag?: string;
  /** TLS for incoming and outgoing connections. Without it, members are not authenticated. */
  readonly credentials?: Credentials | undefined;
  readonly cluster: string;
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  readonly dataDirectory: string;
  /** Feature levels that this release supports. Default: level 1 only. */
  readonly levels?: FeatureLevels;
  /** Can also accept guests: members that joined while this one was down. Default: no guests. */
  readonly verify?: Verify;
  /** How long to wait for a member with a smaller id to reconnect first. */
  readonly dialPatienceMs?: number;
  /** Receives a line when a peer connection opens or closes. */
  readonly log?: (text: string) => void;
  /** Receives refusals by either side, at a bounded rate. Default: `log`. */
  readonly refused?: (text: string) => void;
  /** A member's name in the log. Default: its id. */
  readonly nameOf?: (member: MemberId) => string | undefined;
  /** The body of GET /members, from which a joining member learns the membership. */
  readonly describe?: () => unknown;
  /** The body of the 403 for a caller whose certificate is not a known member's. */
  readonly describeToNonMember?: (refusal: string) => unknown;
  /** Member addresses beyond those of `setPeers`, for the host check of certificates. */
  readonly addresses?: () => readonly PeerAddress[];
  /** Resolves the host names of peers. Default: `lookupPeer`. */
  readonly lookup?: LookupFunction;
  readonly unsentBytesMax?: number;
  readonly traffic?: PeerTraffic;
}

/** The production Network: each pair of members has a control and a bulk WebSocket. */
export interface Mesh extends Network {
  /** The `host:port` that was actually bound. */
  readonly address: string;
}

/**
 * Opens the peer listener. Fails with ADDRESS_IN_USE (naming the flag) or INVALID_OPTION. A
 * member that starts connects to all peers, because their next attempt can be a second away. After
 * that the smaller id connects. The other does so later, in case the first does not know it.
 */
export function openMesh(
  options: MeshOptions,
  done: (error: LockstepError | undefined, mesh: Mesh) => void,
): void {
  const mesh = new WebSocketMesh(options);
  mesh.listen((error) => done(error, mesh));
}

class WebSocketMesh implements Mesh {
  readonly #options: MeshOptions;
  readonly #server: Server;
  #listener: Listener | undefined;
  readonly #sockets: WebSocketServer;
  readonly #peers = new Map<MemberId, Peer>();
  readonly #shaking = new Set<Connection>();
  readonly #refusals: RefusalLog;
  readonly #admission: Admission;
  readonly #certificates: MemberCertificates;
  #handler: NetworkHandler | undefined;
  #aliveTimer: NodeJS.Timeout | undefined;
  #links = 0;
  /** Limits incoming connections that have not finished the handshake. */
  readonly #handshakes = new ConnectionLimiter(HANDSHAKES_MAX, HANDSHAKES_MAX_EACH);
  #address = '';
  #bound!: AddressInfo;
  #closed = false;

  constructor(options: MeshOptions) {
    this.#options = options;
    this.#admission = new Admission(options.member, options.verify);
    this.#refusals = new RefusalLog(options.refused ?? options.log ?? (() => {}), () =>
      performance.now(),
    );
    this.#certificates = new MemberCertificates(
      () => this.#addresses(),
      (cause, remedy) => {
        this.#refusals.add(`${cause}. ${remedy}.`);
        options.traffic?.certificateRefused?.(cause, remedy);
      },
    );
    this.#server = createHttpServer(
      HTTP_LIMITS,
      options.credentials,
      (request, response) => this.#answer(request, response),
      (socket, certificate) =>
        this.#certificates.presented(socket, certificate, options.credentials!),
    );
    const limiter = new ConnectionLimiter(SOCKETS_MAX, SOCKETS_MAX_EACH);
    limitConnections(this.#server, limiter, (reason) => this.#refusals.add(reason));
    this.#server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
      this.#refusals.add(`no peer connection with ${originOf(socket)}: no request: ${error.code}`);
      if (socket.writable) socket.write('HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n');
      socket.destroySoon();
    });
    this.#sockets = new WebSocketServer({
      server: this.#server,
      path: '/peer',
      // Any web page may open a WebSocket. Browsers send an Origin with it, and members do not.
      verifyClient({ req }, done) {
        if (req.headers.origin !== undefined) done(false);
        else {
          const refusal = admit(req.socket, '--listen-peer');
          done(!refusal, 403, refusal);
        }
      },
      perMessageDeflate: false,
      skipUTF8Validation: true,
      maxPayload: FRAME_BYTES_MAX,
    });
    this.#sockets.on('connection', (socket, request) => this.#accept(socket, request));
    this.#sockets.on('headers', (headers) => headers.push(`${LOCATIONS_HEADER}: 1`));
    // The HTTP server emits the same error, and `listen` handles it there.
    this.#sockets.on('error', () => {});
  }

  get address(): string {
    return this.#address;
  }

  listen(done: (error: LockstepError | undefined) => void): void {
    const {
      listen: address,
      listenAlso: others,
      listenFlag: flag = '--listen-peer',
    } = this.#options;
    bind(this.#server, { address, others, flag }, (error, listener) => {
      this.#listener = listener;
      this.#bound = this.#server.address() as AddressInfo;
      this.#address = listener?.address ?? '';
      this.#server.on('error', (failure) => this.#log(`peer listener: ${failure.message}`));
      done(error);
    });
  }

  start(handler: NetworkHandler): void {
    invariant(this.#handler === undefined, 'the mesh is started once');
    this.#handler = handler;
    for (const peer of this.#peers.values()) this.#dialPeer(peer);
    this.#aliveTimer = setInterval(() => this.#checkAlive(), ALIVE_CHECK_MS);
  }

  setPeers(peers: readonly PeerAddress[]): void {
    const wanted = new Map(peers.map((peer) => [peer.id, peer]));
    wanted.delete(this.#options.member);
    for (const peer of [...this.#peers.values()]) {
      const address = wanted.get(peer.id)?.address;
      if (peer.address === undefined && address === undefined) this.#reviewGuest(peer);
      else if (peer.address !== undefined && peer.address !== address) this.#removePeer(peer);
      else this.#reviewPeer(peer);
    }
    for (const { id, address } of wanted.values()) {
      const former = this.#peers.get(id);
      if (former?.address !== undefined) continue;
      const peer = newPeer(id, address, former);
      this.#peers.set(id, peer);
      if (this.#handler !== undefined) this.#dialPeer(peer);
    }
    for (const peer of this.#peers.values()) this.#reviewCertificates(peer);
  }

  send(to: MemberId, frame: Uint8Array, channel: Channel = 'control'): boolean {
    const taken = this.#send(to, frame, channel);
    this.#options.traffic?.sent(to, frame.length, taken);
    return taken;
  }

  #send(to: MemberId, frame: Uint8Array, channel: Channel): boolean {
    const peer = this.#peers.get(to);
    const connection = peer?.connections[channel];
    if (connection === undefined || peer?.info === undefined) return false;
    const limit = this.#options.unsentBytesMax ?? UNSENT_BYTES_MAX;
    if (connection.unsentBytes + frame.length > limit) return false;
    connection.send(frame);
    return true;
  }

  unsentBytes(to: MemberId, channel: Channel = 'control'): number {
    return this.#peers.get(to)?.connections[channel]?.unsentBytes ?? 0;
  }

  reset(link: LinkInfo, reason: string): void {
    const peer = this.#peers.get(link.member);
    if (peer?.info?.link !== link.link) return;
    this.#refusals.add(reason);
    this.#admission.rest(link.member);
    const { bulk, control } = peer.connections;
    bulk?.end(reason);
    control?.end(reason);
  }

  close(done: () => void): void {
    this.#closed = true;
    clearInterval(this.#aliveTimer);
    for (const peer of [...this.#peers.values()]) this.#removePeer(peer);
    for (const connection of [...this.#shaking]) connection.end('closing');
    for (const client of this.#sockets.clients) client.terminate();
    this.#sockets.close();
    if (this.#listener === undefined) this.#server.close(() => done());
    else this.#listener.close(done, 'destroy');
  }

  #log(text: string): void {
    this.#options.log?.(text);
  }

  #nameOf(member: MemberId): string {
    return this.#options.nameOf?.(member) ?? `member ${member}`;
  }

  #addresses(): PeerAddress[] {
    const peers = [...this.#peers.values()].map(({ id, address = '' }) => ({ id, address }));
    return [...peers, ...(this.#options.addresses?.() ?? [])];
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const { describe, describeToNonMember } = this.#options;
    if (request.method === 'GET' && request.url === '/members' && describe !== undefined) {
      response.setHeader('content-type', 'application/json');
      const isMember = this.#certificates.admits(request.socket);
      response.statusCode = isMember ? 200 : 403;
      response.end(JSON.stringify(isMember ? describe() : describeToNonMember?.(NOT_A_MEMBER)));
      return;
    }
    response.statusCode = 404;
    response.end();
  }

  #locations(tcp: Socket): Location[] {
    const others = [...this.#peers.values()].map(({ id, connections }) =>
      connections.control?.theirs?.locations?.find(([member]) => member === id),
    );
    const own = ownLocation(this.#options.member, this.#bound, tcp);
    return [own, ...others.filter((location) => location !== undefined)];
  }

  #learn(location: Location): void {
    const [member, ip] = location;
    const peer = this.#peers.get(member);
    if (peer?.address === undefined || !isUsable(location, peer.address, this.#bound)) return;
    const isNew = peer.location?.ip !== ip;
    peer.location = { ip, untilMs: performance.now() + LOCATION_LIFE_MS };
    if (peer.diallers.control.located === undefined) this.#dialPeer(peer, () => peer.location!.ip);
    for (const { located } of Object.values(peer.diallers)) {
      if (isNew) located?.restart();
      else located?.missed();
    }
  }

  /** Attempts at `ip` run beside those by DNS, because either address may drop packets. */
  #dialPeer(peer: Peer, ip?: () => string): void {
    const { address } = peer;
    if (address === undefined) return;
    const { member, dialPatienceMs = DIAL_PATIENCE_MS } = this.#options;
    for (const channel of ['control', 'bulk'] as const) {
      let said = '';
      const dialler: Dialler = new Dialler({
        address,
        ip,
        lookup: this.#options.lookup,
        credentials: this.#options.credentials,
        frameBytesMax: FRAME_BYTES_MAX,
        patienceMs: () =>
          Math.max(peer.id < member ? dialPatienceMs : 0, this.#admission.restMs(peer.id)),
        isNeeded: () =>
          peer.connections[channel] === undefined &&
          !holdsOwn(peer, channel) &&
          (ip === undefined || performance.now() < peer.location!.untilMs),
        opened: (socket, upgrade) =>
          this.#attach(socket, upgrade, channel, peer, this.#nameOf(peer.id), dialler),
        failed: (reason) => {
          if (channel === 'control' && ip === undefined)
            this.#options.traffic?.connectionFailed?.(peer.id, address, reason);
          // Do not log the same reason twice in a row.
          if (channel === 'control' && reason !== said) {
            this.#log(`${this.#nameOf(peer.id)} at ${ip?.() ?? address}: ${reason}`);
          }
          said = reason;
        },
      });
      peer.diallers[channel][ip === undefined ? 'named' : 'located'] = dialler;
    }
  }

  #accept(socket: WebSocket, upgrade: IncomingMessage): void {
    const tcp = upgrade.socket;
    // A refused socket can still emit an error, which would end the process without a listener.
    socket.on('error', () => {});
    if (this.#handler === undefined || this.#closed) {
      socket.terminate();
      return;
    }
    const from = originOf(tcp);
    const slot = this.#handshakes.take(from);
    if (slot === undefined) {
      this.#refusals.add(`no peer connection with ${from}: too many pending handshakes`);
      socket.terminate();
      return;
    }
    const begunBytes = tcp.bytesRead;
    const connection = this.#attach(socket, upgrade, 'control', undefined, from, undefined, () => {
      slot.leave();
      tcp.off('data', look);
    });
    const look = (): void => {
      if (tcp.bytesRead - begunBytes <= HANDSHAKE_BYTES_MAX) return;
      connection.end('data arrived before the handshake finished');
    };
    tcp.on('data', look);
  }

  #attach(
    socket: WebSocket,
    { socket: tcp, headers }: IncomingMessage,
    channel: Channel,
    peer: Peer | undefined,
    who: string,
    dialler?: Dialler,
    shaken: () => void = () => {},
  ): Connection {
    const { cluster, member, incarnation, dataDirectory } = this.#options;
    const { levels = { oldest: 1, newest: 1 } } = this.#options;
    const own: Handshake = {
      protocol: PEER_PROTOCOL,
      channel,
      cluster,
      member,
      incarnation,
      dataDirectory,
      levels,
      target: peer?.id ?? 0,
      link: ++this.#links,
    };
    const events: ConnectionEvents = {
      verify: (theirs) =>
        this.#certificateRefusal(tcp, theirs) ?? this.#refusal(theirs, peer !== undefined),
      locations: () => (LOCATIONS_HEADER in headers ? this.#locations(tcp) : undefined),
      open: (connection) => {
        if (this.#shaking.delete(connection)) shaken();
        this.#opened(connection);
      },
      frame: (connection, frame) => this.#received(connection, frame),
      advanced: (connection, direction) => this.#advanced(connection, direction),
      roundTrip: (member, seconds) => this.#options.traffic?.roundTrip(member, seconds),
      closed: (connection, reason) => {
        if (this.#shaking.delete(connection)) shaken();
        if (peer?.address && channel === 'control' && NEEDS_OPERATOR.test(reason)) {
          this.#options.traffic?.connectionFailed?.(peer.id, peer.address, reason);
        }
        this.#lost(connection, reason, who);
        // The other dialler paused while this one held a socket.
        if (peer) for (const other of diallersOf(peer, channel)) other.missed();
        dialler?.lost();
      },
    };
    const connection = new Connection(socket, tcp, peer !== undefined, own, events);
    this.#shaking.add(connection);
    return connection;
  }

  #certificateRefusal(tcp: Socket, { member }: Handshake): string | undefined {
    return this.#certificates.admits(tcp, member) ? undefined : NOT_A_MEMBER;
  }

  #refusal(theirs: Handshake, dialled: boolean): string | undefined {
    const peer = this.#peers.get(theirs.member);
    const isFull = guestsAmong(this.#peers.values()) >= GUESTS_MAX;
    if (peer === undefined && isFull) return 'too many unknown members';
    return this.#admission.refusal(theirs, {
      isPeer: peer?.address !== undefined,
      dialled,
      holdsOwn: peer !== undefined && holdsOwn(peer, theirs.channel),
      isOwnOpen: peer?.connections[theirs.channel]?.dialled === true,
    });
  }

  #opened(connection: Connection): void {
    const { member, incarnation, channel, levels, locations = [] } = connection.theirs!;
    this.#admission.settled(connection.theirs!);
    const peer = this.#peers.get(member) ?? newPeer(member);
    this.#peers.set(member, peer);
    for (const dialler of diallersOf(peer, channel)) dialler.settled();
    peer.connections[channel]?.end('replaced by a newer connection');
    peer.connections[channel] = connection;
    for (const location of locations) this.#learn(location);
    if (channel === 'bulk') return;
    const info: LinkInfo = {
      member,
      incarnation,
      link: ++this.#links,
      featureLevel: levels.newest,
      heldLevel: levels.held,
      ip: peer.location?.ip,
    };
    peer.info = info;
    this.#log(`peer connection ${info.link} with member ${member} is up`);
    this.#options.traffic?.connected?.(member);
    this.#handler?.linkUp(info);
  }

  #received(connection: Connection, frame: Uint8Array): void {
    const { member, channel } = connection.theirs!;
    const peer = this.#peers.get(member);
    if (peer?.info === undefined || peer.connections[channel] !== connection) return;
    this.#options.traffic?.received(member, frame.length);
    this.#handler?.frame(peer.info, frame, channel);
  }

  #advanced(connection: Connection, direction: 'in' | 'out'): void {
    const { member, channel } = connection.theirs!;
    const info = this.#peers.get(member)?.info;
    if (info !== undefined) this.#handler?.advanced?.(info, channel, direction);
  }

  #lost(connection: Connection, reason: string, who: string): void {
    const theirs = connection.theirs;
    if (theirs === undefined) {
      const text = `no peer connection with ${who}: ${reason}`;
      if (HARMLESS.test(reason)) this.#log(text);
      else if (!this.#closed) this.#refusals.add(text);
      return;
    }
    const peer = this.#peers.get(theirs.member);
    if (peer?.connections[theirs.channel] !== connection) return;
    delete peer.connections[theirs.channel];
    for (const dialler of diallersOf(peer, theirs.channel)) dialler.missed();
    if (theirs.channel === 'bulk' || peer.info === undefined) return;
    const { info } = peer;
    peer.info = undefined;
    this.#log(`peer connection ${info.link} with member ${info.member} is down: ${reason}`);
    this.#handler?.linkDown(info);
  }

  /** Removes a guest that has disconnected, or that is now known not to belong to the cluster. */
  #reviewGuest(peer: Peer): void {
    const theirs = (peer.connections.control ?? peer.connections.bulk)?.theirs;
    if (theirs !== undefined && this.#admission.objection(theirs, false) === undefined) return;
    this.#removePeer(peer);
    this.#admission.forget(peer.id);
  }

  /** The peer may have connected before this member knew the data directory bound to its id. */
  #reviewPeer(peer: Peer): void {
    for (const connection of Object.values(peer.connections)) {
      const why = connection.theirs && this.#admission.objection(connection.theirs, true);
      if (why !== undefined) connection.end(`refused: ${why}`);
    }
  }

  /** The peer may have connected before this member knew its address. */
  #reviewCertificates({ connections }: Peer): void {
    for (const connection of Object.values(connections)) {
      const why = connection.theirs && this.#certificateRefusal(connection.tcp, connection.theirs);
      if (why !== undefined) connection.end(`refused: ${why}`);
    }
  }

  #removePeer(peer: Peer): void {
    for (const channel of ['control', 'bulk'] as const) {
      for (const dialler of diallersOf(peer, channel)) dialler.stop();
      peer.connections[channel]?.end('peer removed');
    }
    this.#peers.delete(peer.id);
  }

  #checkAlive(): void {
    for (const peer of this.#peers.values()) {
      for (const connection of Object.values(peer.connections)) connection.checkAlive();
    }
  }
}
