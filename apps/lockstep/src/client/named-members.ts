// One DNS name may resolve to several members. Node uses the first address that accepts a
// connection, but a member that is paused or has no quorum accepts connections too.
import dns, { type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { RedisAddress } from './redis-member.ts';

const LOOKUP_MS_MAX = 3000;

/** Puts the address at `position` first. Resolves for each connection, as addresses change. */
const lookupFrom =
  (position: number): LookupFunction =>
  (name, _options, done) =>
    dns.lookup(name, { all: true }, (error, found) => {
      if (error !== null) return done(error, []);
      const members = ofFirstFamily(found).sort((a, b) => a.address.localeCompare(b.address));
      const first = members[position % members.length]!;
      done(null, [first, ...found.filter((one) => one !== first)]);
    });

/** A member with an IPv4 and an IPv6 address counts once. */
const ofFirstFamily = (found: readonly LookupAddress[]): LookupAddress[] =>
  found.filter(({ family }) => family === found[0]!.family);

/** Repeats each name for each of its addresses. A name that does not resolve stays as it is. */
export async function membersBehind(addresses: readonly RedisAddress[]): Promise<RedisAddress[]> {
  const expand = (address: RedisAddress): Promise<RedisAddress[]> =>
    new Promise((resolve) => {
      if (isIP(address.host) !== 0) return resolve([address]);
      setTimeout(resolve, LOOKUP_MS_MAX, [address]).unref();
      dns.lookup(address.host, { all: true }, (error, found) => {
        const members = error === null ? ofFirstFamily(found) : [];
        if (members.length < 2) resolve([address]);
        else resolve(members.map((_, position) => ({ ...address, lookup: lookupFrom(position) })));
      });
    });
  return (await Promise.all(addresses.map(expand))).flat();
}
