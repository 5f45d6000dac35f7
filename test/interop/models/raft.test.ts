// @module-tag release
// @module-tag first

// Searches the models of our changes to Raft. docs/internals/models.md explains the results.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { testsWith } from '../../support/tools.ts';
import { SCENARIOS } from './scenarios/index.ts';
import { namesIn, type Settings, Verifier } from './spin.ts';

interface Model {
  readonly file: string;
  /** The defaults are three voters, two terms, two proposals and one damage. */
  readonly bounds: readonly Settings[];
  readonly longBounds: readonly Settings[];
  /** Every search for safety removes these guards. That only adds behaviours. */
  readonly redundant: Settings;
  /** For each other guard, bounds within which its removal has a counterexample. */
  readonly needed: Readonly<Record<string, Settings>>;
}

const SHORT = { PROPOSALS: 1 };
const LEARNER = { MEMBERS: 4, PROPOSALS: 1 };
const ADD_ONE = { MEMBERS: 4, NEW: 0b1111, CHANGES: 1 };
const REPLACE_ONE = { MEMBERS: 4, NEW: 0b1011, CHANGES: 2 };
const REMOVE_TWO = { NEW: 0b100, CHANGES: 2 };
const REPLACE_SOLE = { MEMBERS: 2, OLD: 0b01, NEW: 0b10, CHANGES: 2 };

const NOTICE: Model = {
  file: 'notice.pml',
  bounds: [{ TERMS: 3, PROPOSALS: 1 }, REMOVE_TWO, { ...REPLACE_ONE, PROPOSALS: 1 }],
  longBounds: [{ ...REMOVE_TWO, TERMS: 3 }, { ...REMOVE_TWO, PROPOSALS: 3 }, REPLACE_ONE, ADD_ONE],
  redundant: { NO_CHANGE_APPLIED: 1 },
  needed: {
    NO_LEADER_DISK: SHORT,
    NO_QUORUM: LEARNER,
    NO_BOTH_HALVES: { ...REPLACE_ONE, PROPOSALS: 1 },
    NO_FIRST_APPLIED: SHORT,
    NO_OWN_DISK: SHORT,
    NO_ENTRY_TERM: {},
    NO_NOTICE_TERM: { TERMS: 3, PROPOSALS: 1 },
    NO_READ_BOUND: SHORT,
    NO_READ_HOLD: SHORT,
    NO_READ_ROUND: SHORT,
    NO_READ_QUORUM: LEARNER,
    NO_ONE_CHANGE: REPLACE_SOLE,
    NO_CHANGE_HOLD: { ...REPLACE_SOLE, TERMS: 3 },
    NO_CAMPAIGN_HOLD: REPLACE_SOLE,
  },
};

const ALL_KINDS = { LOST_TERMS: 1, HOLES: 1 };
const LOST_TERM = { LOST_TERMS: 1, PROPOSALS: 0 };
const HOLE = { HOLES: 1, PROPOSALS: 1, SHARED: 2 };

const DAMAGE: Model = {
  file: 'damage.pml',
  bounds: [{ ...ALL_KINDS, DAMAGES: 2, PROPOSALS: 1 }, { MEMBERS: 1 }],
  longBounds: [
    { ...ALL_KINDS, DAMAGES: 2 },
    { ...ALL_KINDS, ...HOLE, DAMAGES: 2 },
    { ...ALL_KINDS, TERMS: 3, PROPOSALS: 1 },
    { MEMBERS: 5, PROPOSALS: 1 },
    { MEMBERS: 5, ...LOST_TERM },
  ],
  redundant: { NO_CANDIDATE_RULE: 1, NO_TRUST_READ: 1, NO_NOTICE_IGNORED: 1 },
  needed: {
    NO_CONDITIONAL: SHORT,
    NO_UNANIMITY: SHORT,
    NO_OWN_CONDITIONAL: SHORT,
    NO_SOLE_STOP: { MEMBERS: 1 },
    NO_DAMAGE_FLAG: SHORT,
    NO_HELLO: SHORT,
    NO_HEARTBEAT_CHECK: SHORT,
    NO_TERM_COPY: SHORT,
    NO_VOTE_COPY: { DAMAGES: 2, PROPOSALS: 0 },
    NO_INQUIRY: LOST_TERM,
    NO_ALL_ANSWERS: LOST_TERM,
    NO_FRESH_ANSWERS: LOST_TERM,
    NO_ABSTENTION: { ...LOST_TERM, DAMAGES: 2 },
    NO_REPAIR_PAUSE: { ...HOLE, SHARED: 1, DAMAGES: 2 },
    NO_MATCH_PROOF: { HOLES: 1 },
    NO_SURVEY_CUT: { HOLES: 1 },
    NO_END_CHECK: HOLE,
    NO_EARLIER_DAMAGE: { ...HOLE, DAMAGES: 2 },
  },
};

const PROPERTY = /^(electionSafety|leaderCompleteness|stateMachineSafety|freshRead)$/;
/** Each search has a time limit of its own. */
const NO_TIME_LIMIT = { timeout: 0 };

function report(settings: Settings, result: string): void {
  if (isLong) console.log(`${JSON.stringify(settings)}: ${result}`);
}

describe.runIf(testsWith('spin')).each([NOTICE, DAMAGE])('the model $file', (model) => {
  const { file, bounds, longBounds, redundant, needed } = model;
  let verifier: Verifier;
  beforeAll(async () => {
    verifier = await Verifier.compile(file, [], isLong ? '-O2' : '-O1');
  });
  afterAll(() => verifier?.remove());

  it('is safe within its bounds, and reaches every coverage probe', NO_TIME_LIMIT, async () => {
    const probes: string[] = [];
    for (const bound of isLong ? [...bounds, ...longBounds] : bounds) {
      const { violated, trail, states, reached } = await verifier.search({
        ...bound,
        ...redundant,
      });
      expect.soft(violated, `${JSON.stringify(bound)}\n${trail}`).toBe(undefined);
      report(bound, `${states} states`);
      probes.push(...reached);
    }
    expect(new Set(probes)).toEqual(new Set(namesIn(file, 'SAW_')));
  });

  const guards = namesIn(file, 'NO_').filter((guard) => !(guard in redundant));
  it.each(guards)('has a counterexample and a scenario for %s', async (guard) => {
    const settings = { ...needed[guard], [guard]: 1 };
    const { violated, trail } = await verifier.search(settings);
    expect(violated).toMatch(PROPERTY);
    expect(SCENARIOS.map((scenario) => scenario.guard)).toContain(guard);
    report(settings, `${violated} is violated\n${trail}`);
    // The counterexample comes from the removal, not from these bounds.
    if (isLong) expect((await verifier.search(needed[guard])).violated).toBe(undefined);
  });
});
