// What one node's Sentinel and Cluster ports say, without the addresses, ids and times.
import { askOnce, RawClient, RedisError, type Reply } from '../../support/redis.ts';

/** The ports of three nodes. The first node is the master in both modes. */
export interface Deployment {
  readonly ports: Readonly<Record<'sentinel' | 'cluster', readonly number[]>>;
}

export type Answers = Record<string, string>;
type Summary = (reply: Reply) => string;

const list = (reply: Reply | undefined): Reply[] => (Array.isArray(reply) ? reply : []);
const namesOf = (row: Reply | undefined): string[] =>
  list(row).flatMap((item, i) => (i % 2 === 0 ? [String(item)] : []));
const fieldOf = (row: Reply | undefined, name: string): Reply | undefined =>
  list(row)[2 * namesOf(row).indexOf(name) + 1];
const isUp = (row: Reply): boolean => !/down/.test(String(fieldOf(row, 'flags')));

const firstWord: Summary = (reply) => String(reply).split(/[ ,]/)[0]!;
const instances: Summary = (rows) => `${list(rows).filter(isUp).length} of ${list(rows).length} up`;
const matches =
  (pattern: RegExp): Summary =>
  (reply) =>
    String(String(reply).match(pattern));
const slotCount = (bounds: Reply[]): string =>
  `${bounds.reduce<number>((sum, n, i) => sum + (i % 2 ? Number(n) + 1 : -Number(n)), 0)} slots`;

type Question = readonly [port: 'sentinel' | 'cluster', command: string, summary: Summary];

export const CONTENTS: readonly Question[] = [
  ['sentinel', 'PING', firstWord],
  ['sentinel', 'INFO sentinel', matches(/status=\w+|sentinels=\d/g)],
  [
    'sentinel',
    'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster',
    (reply) => `${list(reply).length} parts`,
  ],
  ['sentinel', 'SENTINEL MASTER mymaster', (row) => instances([row])],
  ['sentinel', 'SENTINEL MASTERS', instances],
  ['sentinel', 'SENTINEL REPLICAS mymaster', instances],
  ['sentinel', 'SENTINEL SENTINELS mymaster', instances],
  ['sentinel', 'SENTINEL CKQUORUM mymaster', firstWord],
  ['cluster', 'PING', firstWord],
  ['cluster', 'CLUSTER INFO', matches(/cluster_(state|slots_assigned):\w+/g)],
  [
    'cluster',
    'CLUSTER SLOTS',
    (rows) => slotCount(list(rows).flatMap((row) => list(row).slice(0, 2))),
  ],
  [
    'cluster',
    'CLUSTER SHARDS',
    (rows) => slotCount(list(rows).flatMap((row) => list(fieldOf(row, 'slots')))),
  ],
  ['cluster', 'CLUSTER NODES', matches(/myself/g)],
  ['cluster', 'EXISTS job', firstWord],
];

/** The names of the fields, in their order. */
export const FORMATS: readonly Question[] = [
  ['sentinel', 'ROLE', String],
  ['sentinel', 'INFO sentinel', matches(/\w+(?==)|^\w+/gm)],
  ['sentinel', 'SENTINEL MYID', (id) => `${String(id).length} digits`],
  ['sentinel', 'SENTINEL MASTER mymaster', (row) => namesOf(row).join()],
  ...['REPLICAS', 'SLAVES', 'SENTINELS'].map(
    (word): Question => [
      'sentinel',
      `SENTINEL ${word} mymaster`,
      (rows) => namesOf(list(rows)[0]).join(),
    ],
  ),
  ['cluster', 'ROLE', firstWord],
  ['cluster', 'INFO cluster', String],
  ['cluster', 'CLUSTER MYID', (id) => `${String(id).length} digits`],
  // Lockstep has no cluster bus whose messages it could count.
  ['cluster', 'CLUSTER INFO', matches(/^cluster_(?!stats)\w+/gm)],
];

export async function answersOf(
  { ports }: Deployment,
  node: number,
  questions: readonly Question[],
): Promise<Answers> {
  const answers = questions.map(async ([port, command, summary]) => [
    `${port}: ${command}`,
    await askOnce(ports[port][node]!, ...command.split(' ')).then(
      (reply) => (reply instanceof RedisError ? `-${firstWord(reply.message)}` : summary(reply)),
      () => 'no connection',
    ),
  ]);
  return Object.fromEntries(await Promise.all(answers));
}

const CONNECTIONS = [
  ['sentinel', 'idle', ['PING']],
  ['sentinel', 'subscriber', ['SUBSCRIBE +switch-master']],
  ['cluster', 'idle', ['PING']],
  ['cluster', 'subscriber', ['SUBSCRIBE news']],
  ['cluster', 'cache', ['HELLO 3', 'CLIENT TRACKING ON BCAST']],
] as const;

/** Opens a connection of each kind. The result reports what each has been told since. */
export async function listen({ ports }: Deployment, node: number): Promise<() => Answers> {
  const told: Answers = {};
  for (const [port, kind, commands] of CONNECTIONS) {
    const client = await RawClient.open(ports[port][node]!);
    for (const command of commands) await client.call(...command.split(' '));
    const tell = (text: string): void => {
      told[`${port}: ${kind}`] = text;
    };
    tell('nothing');
    client.onPush = (push) => tell(/\+switch-master|invalidate/.exec(push)?.[0] ?? push);
    void client.whenClosed().then(() => tell('closed'));
  }
  return () => told;
}
