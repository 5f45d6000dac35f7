import type { Mutant } from '../mutant.ts';

const SCHEDULER = 'packages/replica/src/scheduler';

export const SHARING: readonly Mutant[] = [
  {
    name: 'no-scheduler',
    scenario: 'careless',
    title: "clients' work starts at once, in the order of its arrival",
    killedBy: ['RenewerKeepsLease'],
    edits: [
      {
        file: 'packages/replica/src/replica.ts',
        find: 'parts.settings.isFair',
        replace: 'false',
      },
    ],
  },
  {
    name: 'one-kind',
    title: 'all requests are expected to cost the same',
    killedBy: ['QuietGoesFirst', 'CheapSkipsQueue'],
    edits: [
      {
        file: `${SCHEDULER}/flow.ts`,
        find: 'commandCosts.of(kind, bytes, mostMs(estimate))',
        replace: "commandCosts.of('', 0)",
      },
    ],
  },
  {
    name: 'no-window',
    title: 'the log admits any amount of work',
    killedBy: ['QuietGoesFirst', 'SurpriseIsBounded'],
    edits: [
      {
        file: `${SCHEDULER}/submitted.ts`,
        find: 'this.#roomMs = Math.max(demand.knownMs,',
        replace: 'this.#roomMs = Math.min(0,',
      },
    ],
  },
  {
    name: 'window-ignores-link',
    title: 'a lone client gets one small window per round trip, however long that is',
    killedBy: ['LoneClientRuns'],
    edits: [{ file: `${SCHEDULER}/windows.ts`, find: '+ linkMs))', replace: '))' }],
  },
  {
    name: 'window-trusts-meter',
    title: 'a slow member admits as much work as a fast one',
    killedBy: ['SlowWorkIsBounded'],
    edits: [{ file: `${SCHEDULER}/windows.ts`, find: '+ tookMs))', replace: '+ countedMs))' }],
  },
  {
    name: 'no-slow-start',
    title: 'one cheap command earns its kind a whole window',
    killedBy: ['SurpriseIsBounded'],
    edits: [
      {
        file: `${SCHEDULER}/cost-classes.ts`,
        find: '2 * this.inFlight--',
        replace: '1000 * this.inFlight--',
      },
    ],
  },
  {
    name: 'one-lane',
    title: 'cheap requests queue behind costly ones',
    killedBy: ['QuietGoesFirst', 'CheapSkipsQueue'],
    edits: [
      {
        file: `${SCHEDULER}/demand.ts`,
        find: "return this.isCheap ? 'cheap' : 'costly';",
        replace: "return 'costly';",
      },
    ],
  },
  {
    name: 'crowd-shares-lane',
    title: "a renewal queues behind a pool's other script of the same cost",
    killedBy: ['CrowdStaysApart'],
    edits: [{ file: `${SCHEDULER}/lanes.ts`, find: 'alike * Math.min', replace: 'Math.min' }],
  },
  {
    name: 'new-kinds-share-debt',
    title: "a first renewal repays another connection's costly script",
    killedBy: ['NewKindOwesNothing'],
    edits: [
      {
        file: `${SCHEDULER}/lanes.ts`,
        find: 'Math.max(QUANTUM_MS, this.#owes',
        replace: 'Math.max(DEBT_MS_MAX, this.#owes',
      },
    ],
  },
  {
    name: 'new-scripts-are-free',
    title: 'a program pays nothing for scripts that are always new',
    killedBy: ['NewScriptsPay'],
    edits: [{ file: `${SCHEDULER}/lanes.ts`, find: 'nowMs + DEBT_MS_MAX', replace: 'nowMs' }],
  },
  {
    name: 'turns-are-free',
    title: 'a share keeps its turn for as long as it has work',
    killedBy: ['NoStarvation', 'EqualShares'],
    edits: [
      {
        file: `${SCHEDULER}/share.ts`,
        find: 'this.#usedMs += ms;',
        replace: 'this.#usedMs += 0;',
      },
    ],
  },
  {
    name: 'debt-is-forgiven',
    title: 'a costly turn counts no more than a cheap one',
    killedBy: ['EqualShares'],
    edits: [
      {
        file: `${SCHEDULER}/share.ts`,
        find: 'parent.#allowedMs + this.debtMsMax()',
        replace: 'parent.#allowedMs',
      },
    ],
  },
  {
    name: 'refund-keeps-turn',
    title: 'a share whose commands are cheaper than expected keeps its turn',
    killedBy: ['OverestimateDelaysNobody'],
    edits: [
      {
        file: `${SCHEDULER}/share.ts`,
        find: 'parent.#firstOfTurn ??= command;',
        replace: 'parent.#firstOfTurn = undefined;',
      },
    ],
  },
  {
    name: 'reads-never-yield',
    title: 'costly reads take every iteration while commands wait',
    killedBy: ['ReadsLeaveTimeForWrites'],
    edits: [
      {
        file: `${SCHEDULER}/flow-scheduler.ts`,
        find: 'const isYielding = log.queue.waiting > 0',
        replace: 'const isYielding = log.queue.waiting < 0',
      },
    ],
  },
  {
    name: 'no-skipping',
    title: 'a cheap request waits until a large one is applied',
    killedBy: ['CheapSkipsQueue'],
    edits: [
      {
        file: `${SCHEDULER}/resource.ts`,
        find: 'if (!demand.isCheap) return undefined;',
        replace: 'if (this.queue.waiting > 0) return undefined;',
      },
    ],
  },
  {
    name: 'history-over-data',
    title: 'a plain command is expected to cost what its kind has cost, whatever it names',
    killedBy: ['DataShowsCost'],
    edits: [
      {
        file: `${SCHEDULER}/flow.ts`,
        find: 'const costs = this.#scheduler.commandCosts',
        replace: 'estimate = NO_DATA; const costs = this.#scheduler.commandCosts',
      },
    ],
  },
  {
    name: 'holder-is-anyone',
    title: "a holder's new script queues with all other new scripts",
    killedBy: ['HolderGoesFirst'],
    edits: [
      {
        file: `${SCHEDULER}/demand.ts`,
        find: 'this.#estimate.isByHolder === true',
        replace: 'false',
      },
    ],
  },
  {
    name: 'no-rest',
    title: 'long commands follow each other at once',
    killedBy: ['DataShowsCost'],
    edits: [{ file: `${SCHEDULER}/spacing.ts`, find: 'tookMs < 1 ||', replace: 'tookMs < 1e9 ||' }],
  },
  {
    name: 'endless-debt',
    title: 'an address waits until it has repaid all of a long command',
    killedBy: ['CostlyPastIsForgiven'],
    edits: [
      { file: `${SCHEDULER}/share.ts`, find: 'DEBT_MS_MAX = 128', replace: 'DEBT_MS_MAX = 1e9' },
    ],
  },
  {
    name: 'held-session-lives',
    scenario: 'careless',
    title: 'a ZooKeeper session is renewed for as long as it is held back',
    killedBy: ['SilentHolderExpires'],
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/session/renewals.ts',
        find: 'if (this.#session.heardAtMs - this.#sentAtMs < this.#coverMs / 2) return;',
        replace: 'if (this.#nowMs - this.#sentAtMs < this.#coverMs / 2) return;',
      },
    ],
  },
];
