// Compares this build with the baselines, with another build, or with itself under other flags.
import { parseArgs } from 'node:util';
import { MAIN } from '../../../../test/support/cluster.ts';
import { countOf, existingPath, numberOf, text, wordsOf } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { ALL_ROWS, pickRows, withClients } from './rows.ts';
import { benchHeadline, type HeadlineOptions } from './run.ts';

const USAGE = `npm run bench -- [compare] [options]    (other benchmarks: npm run bench -- list)
  --rows A,B            rows whose id starts with A or B (default: all)
  --clients N           instead of each row's own number
  --turns N             turns of each side in a row (default 5)
  --seconds N           of each turn (default 5)
  --warm-up N           seconds for each new cluster (default 20)
  --keys N              keys or znodes of the restart rows (default 1000000)
  --restarts N          measured restarts of each side, and starts for the first seconds (default 3)
  --together            both sides run at once, which compares CPU per operation more closely
  --each-turn           also print the rates of each turn

Our side:
  --flags=TEXT          flags of lockstep serve
  --node-args=TEXT      options of Node.js

The other side, instead of the baselines:
  --against FILE        another build's apps/lockstep/dist/main.js, or 'self'
  --against-flags=TEXT  its flags of lockstep serve

Rows:
${ALL_ROWS.map(({ id, title }) => `  ${id.padEnd(29)}${title}`).join('\n')}
`;

const OPTIONS = {
  rows: text(''),
  clients: { type: 'string' },
  turns: text('5'),
  seconds: text('5'),
  'warm-up': text('20'),
  keys: text('1000000'),
  restarts: text('3'),
  together: { type: 'boolean', default: false },
  'each-turn': { type: 'boolean', default: false },
  flags: text(''),
  'node-args': text(''),
  against: { type: 'string' },
  'against-flags': text(''),
  help: { type: 'boolean' },
} as const;

/** Undefined for --help. */
function readOptions(): HeadlineOptions | undefined {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) return undefined;
  const { clients } = values;
  const against = values.against === 'self' ? MAIN : values.against;
  if (values['against-flags'] && !against) throw new Error('--against-flags needs --against');
  const { rows, ...others } = pickRows(values.rows);
  if (values.together && others.firstSecondsRows.length + others.restartRows.length > 0) {
    throw new Error('--together cannot measure first seconds or restarts; choose other --rows');
  }
  return {
    rows: clients === undefined ? rows : withClients(rows, countOf('clients', clients, 1, 10_000)),
    ...others,
    turns: countOf('turns', values.turns),
    turnMs: numberOf('seconds', values.seconds, 0.1, 3600) * 1000,
    warmUpMs: numberOf('warm-up', values['warm-up'], 0, 3600) * 1000,
    keys: countOf('keys', values.keys),
    restarts: countOf('restarts', values.restarts),
    isTogether: values.together,
    printsTurns: values['each-turn'],
    flags: wordsOf(values.flags),
    nodeArgs: wordsOf(values['node-args']),
    against: against === undefined ? undefined : existingPath('against', against),
    againstFlags: wordsOf(values['against-flags']),
  };
}

const options = readOptions();
if (options === undefined) process.stdout.write(USAGE);
else {
  printRuntime();
  await benchHeadline(options);
}
