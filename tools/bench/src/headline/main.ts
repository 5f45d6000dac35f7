// Compares this build with the baselines, with another build, or with itself under other flags.
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { countOf, existingPath, numberOf, text, wordsOf } from '../options.ts';
import { LOCKSTEP } from '../processes.ts';
import { printRuntime } from '../runtime.ts';
import { ALL_ROWS, pickRows, withClients } from './rows.ts';
import { benchHeadline, type HeadlineOptions } from './run.ts';

const USAGE = `npm run bench -- [compare] [options]    (other benchmarks: npm run bench -- list)
  --rows A,B            rows whose id starts with A or B (default: all)
  --clients N           instead of each row's own number
  --value N             bytes of a value (default 256)
  --turns N             turns of each side in a row (default 5)
  --seconds N           of each turn (default 5)
  --warm-up N           seconds for each new cluster (default 20)
  --keys N              keys or znodes of the restart rows (default 1000000)
  --restarts N          measured restarts of each side, and starts for the first seconds (default 3)
  --together            both sides run at once, which compares CPU per operation more closely
  --each-turn           also print the rates of each turn
  --chart FILE          draw the ratios as SVG
  --port N              the first of 400 ports on loopback (default 25000)

Our side:
  --flags=TEXT          flags of lockstep serve
  --node-args=TEXT      options of Node.js
  --tenants N           the cluster has N tenants, and its clients log in as one of them

The other side, instead of the baselines:
  --against FILE        another build's apps/lockstep/dist/main.js, or 'self'
  --against-flags=TEXT  its flags of lockstep serve

Rows:
${ALL_ROWS.map(({ id, title }) => `  ${id.padEnd(29)}${title}`).join('\n')}
`;

const OPTIONS = {
  rows: text(''),
  clients: { type: 'string' },
  value: text('256'),
  turns: text('5'),
  seconds: text('5'),
  'warm-up': text('20'),
  keys: text('1000000'),
  restarts: text('3'),
  together: { type: 'boolean', default: false },
  'each-turn': { type: 'boolean', default: false },
  chart: { type: 'string' },
  port: text('25000'),
  flags: text(''),
  'node-args': text(''),
  tenants: text('0'),
  against: { type: 'string' },
  'against-flags': text(''),
  help: { type: 'boolean' },
} as const;

/** Undefined for --help. */
function readOptions(): HeadlineOptions | undefined {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) return undefined;
  const { clients, chart } = values;
  const against = values.against === 'self' ? LOCKSTEP : values.against;
  if (values['against-flags'] && !against) throw new Error('--against-flags needs --against');
  if (chart !== undefined) existingPath('chart', dirname(chart));
  const { rows, ...others } = pickRows(values.rows);
  if (values.together && others.firstSecondsRows.length + others.restartRows.length > 0) {
    throw new Error('--together cannot measure first seconds or restarts; choose other --rows');
  }
  return {
    rows: clients === undefined ? rows : withClients(rows, countOf('clients', clients, 1, 10_000)),
    ...others,
    valueBytes: countOf('value', values.value, 0),
    turns: countOf('turns', values.turns),
    turnMs: numberOf('seconds', values.seconds, 0.1, 3600) * 1000,
    warmUpMs: numberOf('warm-up', values['warm-up'], 0, 3600) * 1000,
    keys: countOf('keys', values.keys),
    restarts: countOf('restarts', values.restarts),
    isTogether: values.together,
    printsTurns: values['each-turn'],
    chart,
    port: countOf('port', values.port, 1, 65_000),
    flags: wordsOf(values.flags),
    nodeArgs: wordsOf(values['node-args']),
    tenants: countOf('tenants', values.tenants, 0),
    against: against === undefined ? undefined : existingPath('against', against),
    againstFlags: wordsOf(values['against-flags']),
  };
}

// Exiting ends the servers, which a signal alone would leave running.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
try {
  const options = readOptions();
  if (options === undefined) process.stdout.write(USAGE);
  else {
    printRuntime();
    await benchHeadline(options);
  }
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}
process.exit();
