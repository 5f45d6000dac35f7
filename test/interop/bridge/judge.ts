import { checkLocks, type Operation, tell } from '../../../tools/checker/src/index.ts';
import type { Resource, Turn } from './resource.ts';

/** The test stopped the process of these clients. Times are in ns of the monotonic clock. */
export interface Pause {
  readonly clients: readonly string[];
  readonly from: number;
  readonly to: number;
}

/**
 * What is wrong with the turns, as lines. A client counts as the holder from its read to its write.
 * Only a pause of its process, while it waited or held, excuses a lost lock.
 */
export function violationsOf({ turns, counter }: Resource, pauses: readonly Pause[]): string[] {
  const pauseIn = ({ client, asked, left = Number.POSITIVE_INFINITY }: Turn) =>
    pauses.find(({ clients, from, to }) => clients.includes(client) && from < left && to > asked);
  const verdict = checkLocks(turns.flatMap((turn) => operationsOf(turn, pauseIn(turn))));
  const violations = verdict.violations.length > 0 || verdict.judged === 0 ? tell(verdict) : [];
  const owners = new Map<number, string>();
  let highest = 0;
  for (const turn of turns) {
    const { client, token, isAccepted } = turn;
    if (!Number.isSafeInteger(token) || token <= 0) {
      violations.push(`${client} came without a token`);
      continue;
    }
    // A client that lost a reply may come again with the same grant.
    const owner = owners.get(token) ?? client;
    if (owner !== client) violations.push(`${client} got the token ${token} of ${owner}`);
    owners.set(token, owner);
    const newer = isAccepted && turns.find((one) => one.token > token && one.entered < turn.left!);
    if (newer) {
      const other = `${newer.client} came with ${newer.token}`;
      violations.push(`${client} wrote under token ${token} after ${other}`);
    }
    if (pauseIn(turn) === undefined) {
      if (token < highest) violations.push(`${client} got token ${token} after ${highest}`);
      if (isAccepted === false) violations.push(`${client} was rejected with token ${token}`);
    }
    highest = Math.max(highest, token);
  }
  const writes = turns.filter((turn) => turn.isAccepted).length;
  if (writes !== counter) violations.push(`${writes} writes left the counter at ${counter}`);
  return violations;
}

function operationsOf(turn: Turn, pause: Pause | undefined): Operation[] {
  const { client, token, asked, entered, left = entered, isAccepted } = turn;
  // The checker keeps each protocol's locks apart, so all turns are recorded under one protocol.
  const base = { client, door: 'etcd', key: 'job', outcome: 'ok' } as const;
  const grant = { op: 'acquire', owner: client, queued: true, result: token } as const;
  const certain = pause && { ttlMs: Math.max(0, pause.from - asked) / 1e6 };
  const write = { op: 'guarded', lock: 'job', guard: 'mark', value: token } as const;
  const atEnd = { ...base, token, call: left, return: left };
  return [
    { ...base, ...grant, ...certain, call: asked, return: entered },
    { ...atEnd, ...write, result: isAccepted === true },
    { ...atEnd, op: 'release' },
  ];
}
