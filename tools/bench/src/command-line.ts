import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { pickRows, RESTART_ROWS, ROWS } from './headline/rows.ts';
import { FIRST_PORT } from './headline/run.ts';

const DETAILED = ['core', 'ceilings', 'etcd', 'zookeeper', 'redis', 'hand-over'] as const;
export const PARTS = ['headline', ...DETAILED] as const;
const DETAILED_OPTIONS = ['clients', 'only', 'leases', 'one-member', 'no-rival', 'history'];
const HEADLINE_OPTIONS = [
  'rows',
  'turns',
  'against',
  'tenants',
  'chart',
  'each-turn',
  'keys',
  'restarts',
  'port',
];

const USAGE = `npm run bench -- [options] [PART …]
  PART              headline (default), all, or a detailed part:
                    ${DETAILED.join(', ')}
  --seconds N       each turn (default 1), or each line of a detailed part (default 5)
  --warm-up N       seconds for each new cluster (default 20), or each detailed workload (10)
  --value N         bytes of a value (default 256)
  --node-args TEXT  options of Node.js for our members
  --etcd-grpc NAME  gRPC server of our members: builtin (default) or grpc-js

Headline:
  --rows A,B        rows whose id starts with A or B
  --turns N         turns of each side in a row (default 7)
  --against FILE    compare with another build's apps/lockstep/dist/main.js, not the baselines
  --tenants N       our cluster has N tenants, and its clients log in as one of them
  --each-turn       also print the rates of each turn
  --chart FILE      draw the ratios as SVG
  --keys N          keys or znodes of the restart rows (default 1000000)
  --restarts N      measured restarts of each side (default 3)
  --port N          the first of 400 ports on loopback (default ${FIRST_PORT})

Detailed parts (without a PART, these options run all of them):
  --clients A,B     how many at a time (default 1,10,100,500; Redis also 50)
  --only TEXT       lines of the table whose workload has that in its name
  --leases N        leases kept alive by the etcd part (default 100000)
  --one-member      clients talk to one member only; default: spread over all three
  --no-rival        leave out the originals
  --history FILE    records what Lockstep's clients see, for npm run check-history; one part only

Rows:
${[...ROWS, ...RESTART_ROWS].map(({ id, title }) => `  ${id.padEnd(27)}${title}`).join('\n')}
`;

const OPTIONS = {
  clients: { type: 'string' },
  only: { type: 'string', default: '' },
  seconds: { type: 'string' },
  'warm-up': { type: 'string' },
  value: { type: 'string', default: '256' },
  leases: { type: 'string', default: '100000' },
  'one-member': { type: 'boolean', default: false },
  'node-args': { type: 'string', default: '' },
  'etcd-grpc': { type: 'string', default: 'builtin' },
  'no-rival': { type: 'boolean', default: false },
  /** Recording slows the load generator. */
  history: { type: 'string' },
  rows: { type: 'string', default: '' },
  turns: { type: 'string', default: '7' },
  against: { type: 'string' },
  tenants: { type: 'string', default: '0' },
  'each-turn': { type: 'boolean', default: false },
  chart: { type: 'string' },
  keys: { type: 'string', default: '1000000' },
  restarts: { type: 'string', default: '3' },
  port: { type: 'string', default: String(FIRST_PORT) },
  help: { type: 'boolean', default: false },
} as const;

function pickParts(named: readonly string[], options: readonly string[]): readonly string[] {
  const detailed = options.find((option) => DETAILED_OPTIONS.includes(option));
  const headline = options.find((option) => HEADLINE_OPTIONS.includes(option));
  const implied = detailed === undefined ? ['headline'] : DETAILED;
  const parts =
    named.length > 0 ? named.flatMap((part) => (part === 'all' ? PARTS : part)) : implied;
  const unknown = parts.find((part) => !(PARTS as readonly string[]).includes(part));
  if (unknown !== undefined) throw new Error(`no part '${unknown}'; there are ${PARTS.join(', ')}`);
  if (headline !== undefined && !parts.some((part) => part === 'headline')) {
    throw new Error(`--${headline} applies only to the headline part`);
  }
  if (detailed !== undefined && parts.every((part) => part === 'headline')) {
    throw new Error(`--${detailed} applies only to the detailed parts`);
  }
  return parts;
}

/** Parses the arguments. Exits the process after printing help or a usage error. */
export function readCommandLine() {
  try {
    const { values, positionals, tokens } = parseArgs({
      allowPositionals: true,
      tokens: true,
      options: OPTIONS,
    });
    if (values.help) {
      process.stdout.write(USAGE);
      process.exit(0);
    }
    const options = tokens.flatMap((token) => (token.kind === 'option' ? token.name : []));
    const parts = pickParts(positionals, options);
    const { clients, seconds, value, leases, 'warm-up': warmUp } = values;
    const rest = { seconds, value, leases, 'warm-up': warmUp };
    const numbers = { clients: clients?.split(',') ?? [], ...rest };
    for (const [name, given] of Object.entries(numbers)) {
      const wrong = [given ?? []].flat().find((text) => !/^\d+(\.\d+)?$/.test(text));
      if (wrong !== undefined) throw new Error(`--${name}: '${wrong}' is no number`);
    }
    if (!['builtin', 'grpc-js'].includes(values['etcd-grpc'])) {
      throw new Error('--etcd-grpc is builtin or grpc-js');
    }
    // Each part starts its own servers, so their histories cannot be combined.
    if (values.history !== undefined && parts.length !== 1) {
      throw new Error('--history records one part; name one of etcd, zookeeper, redis');
    }
    for (const name of ['turns', 'keys', 'restarts', 'port'] as const) {
      if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} is a whole number above 0`);
    }
    if (Number(values.port) > 65_000) throw new Error('--port is at most 65000');
    if (!/^\d+$/.test(values.tenants)) throw new Error('--tenants is a whole number');
    if (Number(seconds) === 0) throw new Error('--seconds is a number above 0');
    if (values.against !== undefined && !existsSync(values.against)) {
      throw new Error(`--against: there is no file '${values.against}'`);
    }
    if (values.chart !== undefined && !existsSync(dirname(values.chart))) {
      throw new Error(`--chart: there is no directory '${dirname(values.chart)}'`);
    }
    return { values, parts, ...pickRows(values.rows) };
  } catch (error) {
    console.error(`bench: ${(error as Error).message}; --help shows the options`);
    return process.exit(2);
  }
}
