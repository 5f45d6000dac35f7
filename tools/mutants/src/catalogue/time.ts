import type { Mutant } from '../mutant.ts';

const RENEWAL = 'packages/state-machine/src/lease/renewal.ts';

/** Cluster time and leases. */
export const TIME: readonly Mutant[] = [
  {
    name: 'leases-reset-at-election',
    title: 'every change of leader gives leases their full time again',
    edits: [
      {
        file: RENEWAL,
        find: 'store.meta.time + Math.min(lease.ttlMs, grace);',
        replace: 'store.meta.time + Math.max(lease.ttlMs, grace);',
      },
    ],
  },
  {
    name: 'no-grace-at-election',
    title: 'leases get no time to find the new leader after an election',
    edits: [
      {
        file: 'packages/state-machine/src/apply/entry-applier.ts',
        find: 'if (entry.kind === EntryKind.Elected) liftAfterElection(this.#store, withGrace);',
        replace: '',
      },
    ],
  },
  {
    name: 'expires-early',
    title: 'deadlines are looked at 200 ms ahead',
    edits: [
      {
        file: 'packages/state-machine/src/apply/entry-applier.ts',
        find: 'const due = deadlines.due(meta.time);',
        replace: 'const due = deadlines.due(meta.time + 200);',
      },
    ],
  },
  {
    name: 'renewed-from-memory',
    title: 'a keep-alive is answered before it is in the log',
    edits: [
      {
        file: 'packages/replica/src/requests/renewals.ts',
        find: `this.#sent = true;
    this.#sentMs = nowMs;
    return this.#group;`,
        replace: `const group = this.#group;
    const asked = this.#inFlight;
    this.#group = undefined;
    this.#inFlight = [];
    for (const { waiter } of asked) waiter.renewed(true);
    return group;`,
      },
    ],
  },
  {
    name: 'time-from-own-clock',
    title: 'a leader stamps entries with its own clock',
    edits: [
      {
        file: 'packages/replica/src/loop/parts.ts',
        find: 'return { clusterMs: this.clusterClock.now, wallMs: this.wallMs(this.nowMs) };',
        replace: `const clusterMs = Math.max(this.machine.time, Math.floor(this.nowMs));
          return { clusterMs, wallMs: this.wallMs(this.nowMs) };`,
      },
    ],
  },
  {
    name: 'time-runs-fast',
    title: 'cluster time counts each iteration twice',
    edits: [
      {
        file: 'packages/replica/src/leader/cluster-clock.ts',
        find: 'this.#nowMs += Math.min(Math.max(0, elapsedMs), this.#stepMsMax);',
        replace: 'this.#nowMs += 2 * Math.min(Math.max(0, elapsedMs), this.#stepMsMax);',
      },
    ],
  },
  {
    name: 'renewed-though-ended',
    title: 'a keep-alive of a lease that has ended is answered with success',
    edits: [
      { file: RENEWAL, find: 'alive.push(lease !== undefined);', replace: 'alive.push(true);' },
    ],
  },
  {
    name: 'time-from-remembered-maximum',
    title: 'the clock of a former leader runs on, and cluster time with it when it leads again',
    edits: [
      {
        file: 'packages/replica/src/loop/loop.ts',
        find: 'parts.clusterClock.advance(nowMs, parts.quorumLive(nowMs));',
        replace: 'parts.clusterClock.advance(nowMs, nowMs > 0);',
      },
      {
        file: 'packages/replica/src/leader/leadership.ts',
        find: 'host.clusterClock.begin(time, host.nowMs);',
        replace:
          'time = Math.max(time, host.clusterClock.now); ' +
          'host.clusterClock.begin(time, host.nowMs);',
      },
      {
        file: 'packages/replica/src/leader/leadership.ts',
        find: 'const time = last === undefined',
        replace: 'let time = last === undefined',
      },
    ],
  },
];
