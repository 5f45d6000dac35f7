// Names the costly client that the scheduler has been holding back for the sake of other clients.
import { printable } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import type { Alarm, ClientActivity, ClientIdentity } from '../api.ts';
import { addressOf } from './identity.ts';

/** The parts of an interval for which a host's clients must have been held, and been served. */
const HELD_SHARE_MIN = 0.5;
/** A slow disk or a lost leader also holds clients back, but then they cause little work. */
const WORK_SHARE_MIN = 0.05;
/** At one address, a connection with less of the costliest one's work is another client. */
const QUIET_SHARE_MAX = 0.1;
const INTERVALS_TO_RAISE = 2;
const INTERVALS_TO_CLEAR = 2;
const HOSTS_MAX = 10_000;

interface HostLoad {
  workMs: number;
  heldMs: number;
  costliest: Client;
  costliestMs: number;
  /** The least work of an active connection, apart from probes of the admin port. */
  leastMs: number;
}

export class HeldAlarm {
  alarms: Alarm[] = [];
  readonly #identityOf: (client: Client) => ClientIdentity;
  readonly #hosts = new Map<string, HostLoad>();
  #heldIntervals = 0;
  #calmIntervals = 0;

  constructor(identityOf: (client: Client) => ClientIdentity) {
    this.#identityOf = identityOf;
  }

  add(client: Client, { workMs, heldMs }: ClientActivity): void {
    const { host, protocol } = client.connection;
    const leastMs = workMs > 0 && protocol !== 'admin' ? workMs : Number.POSITIVE_INFINITY;
    // The scheduler holds tenants back separately, even if they share an address.
    const group = client.tenant === undefined ? host : `tenant ${client.tenant}`;
    const load = this.#hosts.get(group);
    if (load !== undefined) {
      load.workMs += workMs;
      load.heldMs += heldMs;
      load.leastMs = Math.min(load.leastMs, leastMs);
      if (workMs > load.costliestMs) [load.costliest, load.costliestMs] = [client, workMs];
    } else if (this.#hosts.size < HOSTS_MAX) {
      this.#hosts.set(group, { workMs, heldMs, costliest: client, costliestMs: workMs, leastMs });
    }
  }

  endInterval(ms: number): void {
    const loads = [...this.#hosts.values()];
    this.#hosts.clear();
    const allMs = loads.reduce((total, { workMs }) => total + workMs, 0);
    const [worst] = loads
      .filter(
        ({ heldMs, workMs }) => heldMs >= HELD_SHARE_MIN * ms && workMs >= WORK_SHARE_MIN * ms,
      )
      .sort((a, b) => b.workMs - a.workMs);
    const hasOtherClient = (load: HostLoad): boolean =>
      load === worst
        ? load.leastMs < QUIET_SHARE_MAX * load.costliestMs
        : Number.isFinite(load.leastMs);
    // A client that is alone waits only because the member is too slow, which `overloaded` reports.
    if (worst === undefined || !loads.some(hasOtherClient)) {
      this.#heldIntervals = 0;
      if (++this.#calmIntervals >= INTERVALS_TO_CLEAR) this.alarms = [];
      return;
    }
    this.#calmIntervals = 0;
    if (++this.#heldIntervals < INTERVALS_TO_RAISE) return;
    this.alarms = [alarmOf(this.#identityOf(worst.costliest), worst.workMs / allMs)];
  }
}

function alarmOf(client: ClientIdentity, share: number): Alarm {
  const { member, protocol, host, tenant, user, name, library } = client;
  // Quoted, so that a client's text cannot pose as another part of a log line.
  const facts = Object.entries({ tenant, user, name, library })
    .filter(([, text]) => text !== undefined)
    .map(([what, text]) => `${what} ${printable(JSON.stringify(text))}`);
  const about = facts.length === 0 ? '' : ` (${facts.join(', ')})`;
  const source = tenant === undefined ? `from ${host}` : 'of that tenant';
  return {
    id: 'client-held',
    level: 'warning',
    member,
    reason:
      `${member} is slowing down the ${protocol} client at ${addressOf(client)}${about}. ` +
      `Connections ${source} cause ${Math.round(100 * share)}% of its clients' work.`,
    remedy:
      'Other clients go first. If this load is not intended, fix that client, or end its ' +
      'connections with `lockstep clients close`.',
    command: 'lockstep clients',
  };
}
