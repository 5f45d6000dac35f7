import { invariant } from '@lockstep/model';
import type { RaftConfig } from './contract.ts';

type RequiredName = 'id' | 'incarnation' | 'log';

/** A `RaftConfig` in which every setting with a safe default may be left out. */
export type RaftOptions = Pick<RaftConfig, RequiredName> & {
  readonly [Name in keyof Omit<RaftConfig, RequiredName>]?: RaftConfig[Name] | undefined;
};

const MIB = 1024 * 1024;

const TYPES = new Map(
  Object.entries({
    id: 'number',
    incarnation: 'number',
    log: 'object',
    electionTicks: 'number',
    heartbeatTicks: 'number',
    appendBytesMax: 'number',
    appendEntriesMax: 'number',
    inflightAppendsMax: 'number',
    inflightBytesMax: 'number',
    uncommittedBytesMax: 'number',
    committedBytesMax: 'number',
    applyLagMax: 'number',
    random: 'function',
    termStart: 'function',
    mayCampaign: 'function',
    mayVote: 'function',
    priorityOf: 'function',
    isIdle: 'function',
    takesNotices: 'function',
    contradicted: 'function',
    trace: 'function',
  } satisfies Record<keyof RaftConfig, string>),
);

export function withDefaults(options: RaftOptions): RaftConfig {
  invariant(options, 'createRaft needs the settings id, incarnation and log');
  const missing = Object.entries(defaultsFor(options)).filter(
    ([name]) => options[name as keyof RaftOptions] === undefined,
  );
  if (missing.length === 0) return options as RaftConfig;
  // A default would hide a misspelt name. An object that gives every number may also have other
  // properties.
  if (missing.some(([, value]) => typeof value === 'number')) checkNamesAndTypes(options);
  // A copy would lose the methods and getters of a class instance.
  return Object.create(options, Object.getOwnPropertyDescriptors(Object.fromEntries(missing)));
}

function defaultsFor(options: RaftOptions): Omit<RaftConfig, RequiredName> {
  return {
    heartbeatTicks: 1,
    electionTicks: 10 * (options.heartbeatTicks ?? 1),
    appendBytesMax: MIB,
    appendEntriesMax: 1024,
    inflightAppendsMax: 256,
    inflightBytesMax: 16 * MIB,
    uncommittedBytesMax: 64 * MIB,
    committedBytesMax: 4 * MIB,
    random: seededBy(options),
    termStart: () => new Uint8Array(),
    mayCampaign: () => true,
    mayVote: () => true,
  };
}

function checkNamesAndTypes(options: RaftOptions): void {
  for (const [name, value] of Object.entries(options)) {
    const type = TYPES.get(name);
    invariant(type, () => `${name} is not a setting: use ${[...TYPES.keys()].join(', ')}`);
    invariant(
      value === undefined || typeof value === type,
      `${name} must be of type ${type}, not ${typeof value}`,
    );
  }
}

/**
 * Election timeouts must differ between members, and need not be unpredictable. So each number is
 * a hash of the member, its incarnation and a counter.
 */
function seededBy({ id, incarnation }: RaftOptions): () => number {
  let draws = 0;
  return () => {
    let hash = 0;
    for (const character of `${draws++} ${id} ${incarnation}`) {
      hash = Math.imul(hash ^ character.charCodeAt(0), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    return hash >>> 0;
  };
}
