// DNS caches may return a moved member's old address, or none, for a long time. So a handshake also
// says where its sender and the sender's connected peers listen. A location only replaces the DNS
// answer: the host name, the port, and the checks of certificate and member stay the same.
import { type AddressInfo, isIP, type LookupFunction, type Socket } from 'node:net';
import type { MemberId } from '@lockstep/model';
import { unmappedIp } from '@lockstep/model';

/** As the member itself reports it. A connection's source address may be that of a proxy. */
export type Location = readonly [member: MemberId, ip: string, port: number];

/** In the WebSocket upgrade, says that the sender accepts locations. */
export const LOCATIONS_HEADER = 'lockstep-locations';
/** DNS gets a head start, so that a location is normally unused while DNS is right. */
export const LOCATION_DELAY_MS = 250;
/** After this time, the address may belong to another machine. */
export const LOCATION_LIFE_MS = 60_000;

const WILDCARD = /^[0:.]+$/;
const LOOPBACK = /^127\.|^::1$/;
const LINK_LOCAL = /^(169\.254\.|fe80:)/i;

export function isLocation(value: unknown): value is Location {
  if (!Array.isArray(value)) return false;
  const [member, ip, port] = value;
  return [member, port].every(Number.isInteger) && typeof ip === 'string' && isIP(ip) !== 0;
}

export function ownLocation(member: MemberId, bound: AddressInfo, tcp: Socket): Location {
  const ip = WILDCARD.test(bound.address) ? (tcp.localAddress ?? '') : bound.address;
  return [member, unmappedIp(ip), bound.port];
}

/** Whether a member that listens on `bound` may try the location for the peer at `address`. */
export function isUsable([, ip, port]: Location, address: string, bound: AddressInfo): boolean {
  const [, name, namedPort] = /^([^:]+):(\d+)$/.exec(address) ?? [];
  // An IP address needs no DNS, and another port means that a proxy or NAT is in between.
  if (name === undefined || isIP(name) !== 0 || Number(namedPort) !== port) return false;
  if (ip !== unmappedIp(ip) || WILDCARD.test(ip) || LINK_LOCAL.test(ip)) return false;
  return !LOOPBACK.test(ip) || LOOPBACK.test(bound.address);
}

export const lookupAs =
  (address: string): LookupFunction =>
  (_name, { all }, done) => {
    const family = isIP(address);
    // `tls.connect` sets the server name only after it has started the lookup.
    setImmediate(() => (all ? done(null, [{ address, family }]) : done(null, address, family)));
  };
