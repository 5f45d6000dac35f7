import type {
  Incarnation,
  LinkInfo,
  MemberId,
  Network,
  NetworkHandler,
  PeerAddress,
} from '@lockstep/model';
import { decodeFrame } from '@lockstep/transport';
import { Bottleneck } from './bottleneck.ts';
import type { Stream } from './seed.ts';
import type { Software } from './software.ts';
import type { Weather } from './weather.ts';
import type { Life, World } from './world.ts';

export type { Weather } from './weather.ts';

type Channel = 'control' | 'bulk';

/** As after the mesh's first attempt: the larger id waits this long for the other to connect. */
const DIAL_PATIENCE_US = 1_000_000;
/** As in the mesh: how often a frame that arrives slowly is reported. */
const RECEIPT_INTERVAL_US = 100_000;
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;
/** The longest delay of a frame that arrives from a closed connection. */
const GHOST_MS_MAX = 60_000;

/** A process's side of the handshake. `isPeer`: the other member is in its own peer list. */
export interface Greeting {
  readonly dataDirectory: string;
  readonly software: Software;
  refuses(member: MemberId, theirs: Greeting, isPeer: boolean): boolean;
}

/** One direction of a connection, FIFO per channel. Frames wait in `held` while it is clogged. */
class Lane {
  readonly lastUs: Record<Channel, number> = { control: 0, bulk: 0 };
  readonly unsent: Record<Channel, number> = { control: 0, bulk: 0 };
  held: { frame: Uint8Array; channel: Channel }[] = [];
}

/** One end of a peer connection, as its process sees it. */
interface End {
  readonly network: SimNetwork;
  readonly lane: Lane;
  readonly bottleneck: Bottleneck;
  state: 'rising' | 'up' | 'down';
}

/** One peer connection between two processes. */
interface Link {
  readonly id: number;
  readonly ends: readonly [End, End];
  broken: boolean;
  /** Whether frames in flight are dropped when the connection breaks, or still arrive. */
  drops: boolean;
}

/**
 * The cluster's network. Each pair of members has one connection at a time, FIFO in each direction
 * as with TCP. A connection can break, and a direction can be clogged: nothing arrives until it is
 * unclogged. `weather` adds delay, lost frames and frames from closed connections.
 */
export class Wires {
  readonly world: World;
  readonly weather: Weather;
  readonly stream: Stream;
  readonly #fair: Weather;
  /** The number of refused handshakes. */
  refusals = 0;
  /** Frames that were lost ahead of later ones, or came from a closed connection. */
  strayFrames = 0;
  /** Called just before each control frame is delivered. */
  readonly taps = new Set<(to: SimNetwork, from: MemberId, frame: Uint8Array) => void>();
  /** Called just before each frame, or news of a part of one, is delivered. */
  delivered: (to: MemberId, from: MemberId) => void = () => {};
  /** Called with each control frame that a process sends. */
  sending: (from: MemberId, frame: Uint8Array) => void = () => {};
  readonly #networks = new Map<MemberId, SimNetwork>();
  readonly #links = new Map<string, Link>();
  readonly #clogs = new Map<string, number>();
  #count = 0;
  #isSilent = false;

  constructor(world: World, weather: Weather) {
    this.world = world;
    this.weather = { ...weather };
    this.#fair = weather;
    this.stream = world.stream('network');
  }

  join(member: MemberId, incarnation: Incarnation, life: Life, greeting: Greeting): SimNetwork {
    const network = new SimNetwork(this, member, incarnation, life, greeting);
    this.#networks.set(member, network);
    return network;
  }

  isClogged(from: MemberId, to: MemberId): boolean {
    return (this.#clogs.get(`${from}>${to}`) ?? 0) > 0;
  }

  /** Blocks frames from `from` to `to`. Calls nest: each needs its own `unclog`. */
  clog(from: MemberId, to: MemberId): void {
    const key = `${from}>${to}`;
    this.#clogs.set(key, (this.#clogs.get(key) ?? 0) + 1);
    const link = this.#links.get(pairOf(from, to));
    // Keep-alives detect the clog after a while and break the connection.
    this.world.after(this.stream.between(500_000, 8_000_000), undefined, 'notice', () => {
      if (link !== undefined && this.isClogged(from, to)) this.#break(link);
    });
  }

  unclog(from: MemberId, to: MemberId): void {
    const key = `${from}>${to}`;
    this.#clogs.set(key, Math.max(0, (this.#clogs.get(key) ?? 0) - 1));
    if (this.isClogged(from, to)) return;
    const link = this.#links.get(pairOf(from, to));
    const end = link?.ends.find(({ network }) => network.member === from);
    if (link !== undefined && end !== undefined) {
      // What was held when the connection broke is lost with it.
      const held = link.broken ? [] : end.lane.held;
      this.strayFrames += end.lane.held.length - held.length;
      end.lane.held = [];
      for (const { frame, channel } of held) this.#travel(link, end, frame, channel);
    }
    this.dial(from, to);
  }

  /** Unclogs all directions between these members, and ends all `weather` faults. */
  calm(members: readonly MemberId[]): void {
    Object.assign(this.weather, this.#fair, { lossShare: 0, ghostShare: 0, damageShare: 0 });
    this.weather.bytesPerMs = 0;
    for (const key of [...this.#clogs.keys()]) {
      const [from, to] = key.split('>').map(Number) as [number, number];
      if (!members.includes(from) || !members.includes(to)) continue;
      this.#clogs.set(key, 1);
      this.unclog(from, to);
    }
  }

  /** Ends one kind of `weather` fault. */
  clearUp(kind: string): void {
    const { weather } = this;
    const fair = this.#fair;
    if (kind === 'storm') weather.meanUs = fair.meanUs;
    else if (kind === 'loss') weather.lossShare = fair.lossShare;
    else if (kind === 'ghosts') weather.ghostShare = fair.ghostShare;
    else if (kind === 'narrow') weather.bytesPerMs = fair.bytesPerMs;
    else weather.damageShare = fair.damageShare;
  }

  /** Resets the connection between two members. With `number`, only if it has that id. */
  reset(a: MemberId, b: MemberId, number?: number): void {
    const link = this.#links.get(pairOf(a, b));
    if (link !== undefined && (number ?? link.id) === link.id) this.#break(link);
  }

  /** Tries once to connect the pair, after a random delay. */
  dial(a: MemberId, b: MemberId): void {
    this.world.after(this.stream.between(1_000, 250_000), undefined, 'dial', () => {
      this.#connect(a, b);
    });
  }

  /** Closes the connections to members that this process would now refuse. */
  review(network: SimNetwork): void {
    for (const other of this.#networks.values()) {
      if (!network.wants(other.member) || !network.refuses(other)) continue;
      this.reset(network.member, other.member);
    }
  }

  /** Peers notice the connections that `run` breaks only late, as when a machine vanishes. */
  silently(run: () => void): void {
    this.#isSilent = true;
    run();
    this.#isSilent = false;
  }

  /** A process died. Its peers notice after a delay, possibly after it has reconnected. */
  gone(network: SimNetwork): void {
    if (this.#networks.get(network.member) === network) this.#networks.delete(network.member);
    for (const link of this.#links.values()) {
      if (link.ends.some((end) => end.network === network)) this.#break(link);
    }
  }

  send(network: SimNetwork, to: MemberId, frame: Uint8Array, channel: Channel): boolean {
    const link = this.#links.get(pairOf(network.member, to));
    const end = link?.ends.find((each) => each.network === network);
    if (link === undefined || end?.state !== 'up') return false;
    if (end.lane.unsent[channel] + frame.length > UNSENT_BYTES_MAX) return false;
    end.lane.unsent[channel] += frame.length;
    if (this.isClogged(network.member, to)) end.lane.held.push({ frame, channel });
    else this.#travel(link, end, frame, channel);
    return true;
  }

  unsent(network: SimNetwork, to: MemberId, channel: Channel): number {
    const link = this.#links.get(pairOf(network.member, to));
    return link?.ends.find((each) => each.network === network)?.lane.unsent[channel] ?? 0;
  }

  #travel(link: Link, from: End, frame: Uint8Array, channel: Channel): void {
    if (from.bottleneck.isOpen) {
      this.#arrive(link, from, frame, channel);
      return;
    }
    let receiptDueUs: number | undefined;
    from.bottleneck.enter(channel, {
      leftBytes: frame.length,
      advanced: () => {
        const { nowUs } = this.world;
        receiptDueUs ??= nowUs + RECEIPT_INTERVAL_US;
        if (nowUs < receiptDueUs) return;
        receiptDueUs = nowUs + RECEIPT_INTERVAL_US;
        this.#advance(link, from, channel);
      },
      passed: () => this.#arrive(link, from, frame, channel),
    });
  }

  /** A part of a frame reaches the receiver, and its receipt then reaches the sender. */
  #advance(link: Link, from: End, channel: Channel): void {
    const to = link.ends[0] === from ? link.ends[1] : link.ends[0];
    const report = (end: End, other: End, direction: 'in' | 'out'): void => {
      this.world.after(this.#delayUs(), end.network.life, 'advanced', () => {
        const { member, handler } = end.network;
        const peer = other.network.member;
        if (link.broken || end.state !== 'up' || this.isClogged(peer, member)) return;
        this.delivered(member, peer);
        handler?.advanced?.(infoOf(link, other), channel, direction);
        if (direction === 'in') report(other, end, 'out');
      });
    };
    report(to, from, 'in');
  }

  #arrive(link: Link, from: End, frame: Uint8Array, channel: Channel): void {
    const { world, weather, stream } = this;
    const { lane } = from;
    const arrivalUs = Math.max(lane.lastUs[channel] + 1, world.nowUs + this.#delayUs());
    lane.lastUs[channel] = arrivalUs;
    const to = link.ends[0] === from ? link.ends[1] : link.ends[0];
    const isLost = weather.lossShare > 0 && stream.chance(weather.lossShare);
    if (isLost) this.strayFrames += 1;
    if (weather.ghostShare > 0 && stream.chance(weather.ghostShare)) {
      this.#haunt(link, from, to, Uint8Array.from(frame), channel);
    }
    if (channel === 'bulk' && weather.damageShare > 0 && stream.chance(weather.damageShare)) {
      this.#damage(frame);
    }
    world.at(arrivalUs, to.network.life, channel, () => {
      lane.unsent[channel] -= frame.length;
      if (isLost || to.state !== 'up' || (link.broken && link.drops)) return;
      this.#deliver(to.network, link, from, frame, channel);
    });
  }

  /** Delivers a duplicate from the old connection later, to the process that runs then. */
  #haunt(link: Link, from: End, to: End, frame: Uint8Array, channel: Channel): void {
    // Half of the duplicates arrive soon, while their content is still relevant.
    const isYoung = this.stream.chance(0.5);
    const delayUs = isYoung
      ? this.stream.exponential(200_000)
      : this.stream.between(1_000, GHOST_MS_MAX * 1000) * this.stream.fraction();
    this.world.after(delayUs, undefined, 'ghost', () => {
      const network = this.#networks.get(to.network.member);
      // A live connection never duplicates or reorders frames.
      if (!link.broken || network === undefined || !network.life.alive) return;
      if (to.network === network && to.state !== 'down') return;
      // Nor does it get past the handshake, which refuses a process on another disk.
      if (network.greeting.dataDirectory !== to.network.greeting.dataDirectory) return;
      this.world.at(this.world.nowUs, network.life, channel, () => {
        this.strayFrames += 1;
        this.#deliver(network, link, from, frame, channel);
      });
    });
  }

  #deliver(to: SimNetwork, link: Link, from: End, frame: Uint8Array, channel: Channel): void {
    this.delivered(to.member, from.network.member);
    if (channel === 'control') for (const tap of this.taps) tap(to, from.network.member, frame);
    to.handler?.frame(infoOf(link, from), frame, channel);
  }

  /** Flips a bit in a snapshot chunk's records, which the chunk's checksum must detect. */
  #damage(frame: Uint8Array): void {
    for (const message of decodeFrame(frame)) {
      if (message.kind !== 'snapshot-chunk' || message.bytes.length === 0) continue;
      const at = this.stream.below(message.bytes.length);
      const { buffer, byteOffset } = message.bytes;
      // The flip below works only if the message is a view of the frame.
      if (buffer !== frame.buffer) continue;
      const byte = byteOffset - frame.byteOffset + at;
      frame[byte] = frame[byte]! ^ (1 << this.stream.below(8));
    }
  }

  #delayUs(): number {
    const { stream, weather } = this;
    const tail = stream.chance(weather.tailShare);
    return (weather.latencyUs ?? 50) + stream.exponential(tail ? weather.tailUs : weather.meanUs);
  }

  #connect(a: MemberId, b: MemberId, waited = false): void {
    const [one, two] = [this.#networks.get(Math.min(a, b)), this.#networks.get(Math.max(a, b))];
    if (one === undefined || two === undefined) return;
    const key = pairOf(a, b);
    const former = this.#links.get(key);
    if (former !== undefined && !former.broken) return;
    if (!one.wants(two.member)) {
      if (!two.wants(one.member)) return;
      if (!waited) {
        this.world.after(DIAL_PATIENCE_US, undefined, 'dial', () => this.#connect(a, b, true));
        return;
      }
    }
    if (this.isClogged(a, b) || this.isClogged(b, a)) return;
    if (one.refuses(two) || two.refuses(one)) {
      this.refusals += 1;
      return;
    }
    const endAt = (network: SimNetwork): End => {
      const bottleneck = new Bottleneck(this.world, this.weather);
      return { network, lane: new Lane(), bottleneck, state: 'rising' };
    };
    const ends: [End, End] = [endAt(one), endAt(two)];
    const link: Link = { id: ++this.#count, ends, broken: false, drops: this.stream.chance(0.5) };
    this.#links.set(key, link);
    for (const [at, end] of ends.entries()) {
      const other = ends[1 - at]!;
      const upUs = this.world.nowUs + this.#delayUs();
      other.lane.lastUs.control = upUs;
      other.lane.lastUs.bulk = upUs;
      this.world.at(upUs, end.network.life, 'link-up', () => {
        // This end never sees a connection that closed during the handshake.
        if (end.state !== 'rising') return;
        if (former !== undefined) this.#down(former, end.network);
        end.state = 'up';
        end.network.handler?.linkUp(infoOf(link, other));
      });
    }
  }

  #break(link: Link): void {
    if (link.broken) return;
    link.broken = true;
    const [one, two] = link.ends;
    for (const { network } of link.ends) {
      const detectUs = this.stream.chance(0.8) && !this.#isSilent ? 20_000 : 3_000_000;
      this.world.after(this.stream.between(10, detectUs), network.life, 'link-down', () => {
        this.#down(link, network);
      });
    }
    this.dial(one.network.member, two.network.member);
  }

  #down(link: Link, network: SimNetwork): void {
    const end = link.ends.find((each) => each.network === network);
    if (end === undefined || end.state === 'down') return;
    const wasUp = end.state === 'up';
    end.state = 'down';
    const other = link.ends[0] === end ? link.ends[1] : link.ends[0];
    if (wasUp) network.handler?.linkDown(infoOf(link, other));
  }
}

function pairOf(a: MemberId, b: MemberId): string {
  return a < b ? `${a}-${b}` : `${b}-${a}`;
}

function infoOf(link: Link, other: End): LinkInfo {
  return {
    member: other.network.member,
    incarnation: other.network.incarnation,
    link: link.id,
    ...other.network.greeting.software,
  };
}

/** The `Network` of one process. */
export class SimNetwork implements Network {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  readonly life: Life;
  handler: NetworkHandler | undefined;
  readonly #wires: Wires;
  readonly greeting: Greeting;
  #peers = new Set<MemberId>();

  constructor(
    wires: Wires,
    member: MemberId,
    incarnation: Incarnation,
    life: Life,
    greeting: Greeting,
  ) {
    this.#wires = wires;
    this.greeting = greeting;
    this.member = member;
    this.incarnation = incarnation;
    this.life = life;
  }

  wants(peer: MemberId): boolean {
    return this.life.alive && this.handler !== undefined && this.#peers.has(peer);
  }

  /** A process that is dead or has not started its network refuses every peer. */
  refuses(other: SimNetwork): boolean {
    if (!this.life.alive || this.handler === undefined) return true;
    const { member } = other;
    return this.greeting.refuses(member, other.greeting, this.wants(member));
  }

  start(handler: NetworkHandler): void {
    this.handler = handler;
    for (const peer of this.#peers) this.#wires.dial(this.member, peer);
  }

  setPeers(peers: readonly PeerAddress[]): void {
    this.#peers = new Set(peers.map(({ id }) => id));
    if (this.handler === undefined) return;
    this.#wires.review(this);
    for (const peer of this.#peers) this.#wires.dial(this.member, peer);
  }

  send(to: MemberId, frame: Uint8Array, channel: Channel = 'control'): boolean {
    if (!this.life.alive) return false;
    if (channel === 'control') this.#wires.sending(this.member, frame);
    return this.#wires.send(this, to, frame, channel);
  }

  unsentBytes(to: MemberId, channel: Channel = 'control'): number {
    return this.#wires.unsent(this, to, channel);
  }

  reset(link: LinkInfo): void {
    if (this.life.alive) this.#wires.reset(this.member, link.member, link.link);
  }

  close(done: () => void): void {
    this.handler = undefined;
    this.#wires.gone(this);
    this.#wires.world.after(10, this.life, 'post', done);
  }
}
