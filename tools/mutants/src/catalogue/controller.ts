import type { Mutant } from '../mutant.ts';

const SOURCES = 'packages/controller/src';
const RUNNER = 'packages/adapter-etcd/src/local/work';

export const JOBS: readonly Mutant[] = [
  {
    name: 'controller-expects-nothing',
    title: "the controller's transaction does not expect the revisions that its step has read",
    scenario: 'jobs',
    edits: [
      {
        file: `${RUNNER}/keys.ts`,
        find: '...expected.map(([key, modRevision]) => {',
        replace: '...expected.slice(0, 0).map(([key, modRevision]) => {',
      },
    ],
  },
  {
    name: 'order-beside-old-library',
    title: 'the controller takes a run that a library of 0.11.0 is working on',
    edits: [
      {
        file: `${SOURCES}/jobs/step.ts`,
        find: 'const hasRival = queue.length > orders.length;',
        replace: 'const hasRival = false;',
      },
    ],
  },
  {
    name: 'latest-clock-decides',
    title: 'the latest clock decides what is due, not the median',
    scenario: 'job-clocks',
    killedBy: ['NoEarlyRun'],
    edits: [
      {
        file: `${SOURCES}/time/agreed-clock.ts`,
        find: 'this.#choose(candidates, at);',
        replace: 'offsets.at(-1);',
      },
    ],
  },
  {
    name: 'earliest-clock-decides',
    title: 'the earliest clock decides what is due, so one slow clock silences every job',
    scenario: 'job-clocks',
    killedBy: ['NoTimeLost'],
    edits: [
      {
        file: `${SOURCES}/time/agreed-clock.ts`,
        find: 'this.#choose(candidates, at);',
        replace: 'offsets[0];',
      },
    ],
  },
  {
    name: 'durations-run-in-an-outage',
    title: "back-offs and time limits go by the leader's own clock, not by cluster time",
    scenario: 'jobs',
    killedBy: ['SteadyTime'],
    edits: [
      {
        file: `${RUNNER}/work-clock.ts`,
        find: 'steady: clusterTime',
        replace: 'steady: Math.floor(at + (this.offset ??= clusterTime - at))',
      },
    ],
  },
  {
    name: 'start-keeps-its-time',
    title: 'a run that begins does not move `after`',
    killedBy: ['FinishedStaysFinished'],
    edits: [
      {
        file: `${SOURCES}/jobs/attempts.ts`,
        find: '?? draft.now; useTime(draft, run);',
        replace: '?? draft.now;',
      },
    ],
  },
  {
    name: 'late-success-ignored',
    title: 'a success that is reported after the loss of the hold is taken, but not recorded',
    killedBy: ['FinishedStaysFinished'],
    edits: [
      {
        file: `${SOURCES}/jobs/attempts.ts`,
        find: 'end(draft, report.outcome, report,',
        replace: "if (run.outcome !== 'interrupted') end(draft, report.outcome, report,",
      },
    ],
  },
  {
    name: 'clean-stops-count',
    title: 'ten clean stops abandon a run',
    killedBy: ['NoTimeLost'],
    edits: [
      {
        file: `${SOURCES}/jobs/giving.ts`,
        find: 'run.attempt - run.failures - run.stops >= LOSSES_MAX',
        replace: 'run.attempt - run.failures >= LOSSES_MAX',
      },
    ],
  },
  {
    name: 'all-runs-only-the-latest',
    title: "the policy 'all' skips missed times",
    killedBy: ['NoTimeLost'],
    edits: [
      {
        file: `${SOURCES}/jobs/calendar.ts`,
        find: "missed === 'all' ? first :",
        replace: 'false ? first :',
      },
    ],
  },
  {
    name: 'cancelled-run-repeats',
    title: 'a run that is cancelled during its work is given again',
    killedBy: ['CancelHolds'],
    edits: [
      {
        file: `${SOURCES}/jobs/attempts.ts`,
        find: "end(draft, 'cancelled');",
        replace: "end(draft, 'stopped');",
      },
    ],
  },
  {
    name: 'pause-gives-and-takes',
    title: 'a paused job gives orders, and takes each back at once',
    killedBy: ['ControllerRests'],
    edits: [
      {
        file: `${SOURCES}/jobs/giving.ts`,
        find: 'draft.control.paused ? undefined : scheduledTime(draft, schedule)',
        replace: 'scheduledTime(draft, schedule)',
      },
    ],
  },
  {
    name: 'pause-ignored',
    title: 'a paused job begins its due times',
    killedBy: ['PauseHolds'],
    edits: [
      {
        file: `${SOURCES}/jobs/giving.ts`,
        find: 'draft.control.paused ? undefined : scheduledTime(draft, schedule)',
        replace: 'scheduledTime(draft, schedule)',
      },
      {
        file: `${SOURCES}/jobs/giving.ts`,
        find: 'if (control.paused && !run.isManual) return false;',
        replace: '',
      },
    ],
  },
];

export const GROUPS: readonly Mutant[] = [
  {
    name: 'silence-earns-a-share',
    title: 'an instance that does not answer climbs all the same',
    scenario: 'hung-instance',
    killedBy: ['NineTenthsServed'],
    edits: [
      {
        file: `${SOURCES}/groups/trust.ts`,
        find: 'if (offer.reports && report.answer !== standing.ask) {',
        replace: 'if (false) {',
      },
    ],
  },
  {
    name: 'expiry-taken-for-an-exit',
    title: 'the runner does not tell the controller that a lease has run out',
    scenario: 'crash-loop',
    killedBy: ['NineTenthsServed'],
    edits: [
      {
        file: `${RUNNER}/work-runner.ts`,
        find: 'lease !== undefined && lease.deadline <= state.time',
        replace: 'false',
      },
    ],
  },
  {
    name: 'restarts-keep-their-share',
    title: 'the instances that have joined since an early death keep their partitions',
    scenario: 'crash-loop',
    killedBy: ['NineTenthsServed'],
    edits: [
      {
        file: `${SOURCES}/groups/step.ts`,
        find: 'distrustAfter(standings, dead, now)',
        replace: '[]',
      },
    ],
  },
  {
    name: 'failures-ignored',
    title: 'an instance whose work always fails keeps its partitions',
    scenario: 'failing-instance',
    killedBy: ['NineTenthsServed'],
    edits: [
      {
        file: `${SOURCES}/groups/trust.ts`,
        find: 'if (failed.length === 0) return;',
        replace: 'return;',
      },
    ],
  },
  {
    name: 'remainders-ignored',
    title: 'every group gives its remainder to the same instance',
    scenario: 'small-groups',
    killedBy: ['SharesEven'],
    edits: [
      {
        file: `${SOURCES}/groups/shares.ts`,
        find: 'a.extras - b.extras ||',
        replace: '',
      },
    ],
  },
  {
    name: 'seat-not-reserved',
    title: 'the partitions of a named instance do not wait for its restart',
    scenario: 'named-restart',
    killedBy: ['FewMoves'],
    edits: [
      {
        file: `${SOURCES}/groups/planning.ts`,
        find: 'reserved[partition] = 1;',
        replace: 'void partition;',
      },
    ],
  },
];
