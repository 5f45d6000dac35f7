import { asMutant, type Revert } from './revert.ts';

const REPLICA = 'packages/replica/src';

/** Fixes of how a member shares its time between clients. */
export const SCHEDULER: readonly Revert[] = [
  {
    name: 'pipeline-in-two-reads',
    title: 'a short pipeline is kept whole only within one read',
    failure: /^ShortPipelineWhole:/,
    edits: [
      {
        file: `${REPLICA}/scheduler/flow.ts`,
        find: 'countWork(outerWork); scheduler.used();',
        replace: 'admission.endPipeline(); countWork(outerWork); scheduler.used();',
      },
    ],
  },
  {
    name: 'reads-in-slow-iterations',
    title: 'a slow iteration earns costly reads more than their slice',
    test: { file: 'packages/replica/test/flow.test.ts', name: 'when iterations are slow' },
    failure: /reads: expected \d+ to be less/,
    edits: [
      {
        file: `${REPLICA}/scheduler/flow-scheduler.ts`,
        find: 'Math.min(SLICE_MS, (nowMs - this.#dispatchedMs) / 2)',
        replace: '(nowMs - this.#dispatchedMs) / 2',
      },
    ],
  },
  {
    name: 'reads-on-a-shared-core',
    title: 'a window ignores most of the time that long commands take outside apply',
    test: { file: 'packages/replica/test/windows.test.ts', name: 'with a fifth of a core' },
    failure: /to be less than or equal/,
    edits: [
      {
        file: `${REPLICA}/scheduler/windows.ts`,
        find: 'Math.max(OUTSIDE_MS_MAX, OUTSIDE_FACTOR * countedMs)',
        replace: 'OUTSIDE_MS_MAX',
      },
    ],
  },
  {
    name: 'reads-starve-the-log',
    ...asMutant('reads-never-yield'),
    test: {
      file: 'tools/simulator/test/sharing.test.ts',
      name: 'the scheduler keeps its promises',
    },
    failure: /ReadsLeaveTimeForWrites/,
  },
  {
    name: 'refunded-lane',
    ...asMutant('refund-keeps-turn'),
    test: {
      file: 'tools/simulator/test/sharing.test.ts',
      name: 'the scheduler keeps its promises',
    },
    failure: /OverestimateDelaysNobody/,
  },
  {
    name: 'writes-behind-costly-reads',
    title: 'apply gets the same slice, however long costly reads take',
    test: { file: 'packages/replica/test/applier.test.ts', name: 'left-over entries get a slice' },
    failure: /expected 10 to be 25/,
    edits: [
      {
        file: `${REPLICA}/requests/applier.ts`,
        find: 'Math.min(SLICE_MS_MAX, clientsMs)',
        replace: '0',
      },
    ],
  },
];
