// Three members against three Consul servers, by the method of the headline benchmark.
import { parseArgs } from 'node:util';
import { CONSUL_ROWS } from './headline/rows.ts';
import { benchHeadline } from './headline/run.ts';

const USAGE = `npm run bench:consul -- [options]
  --rows A,B        rows whose id starts so: ${CONSUL_ROWS.map(({ id }) => id).join(' ')}
  --turns N         turns of each side (default 7)
  --seconds N       each turn (default 0.7)
  --warm-up N       seconds for each side before the first row (default 15)
  --node-args TEXT  options of Node.js for our members
`;

function readOptions() {
  const text = (preset: string) => ({ type: 'string', default: preset }) as const;
  const { values } = parseArgs({
    options: {
      rows: text(''),
      turns: text('7'),
      seconds: text('0.7'),
      'warm-up': text('15'),
      'node-args': text(''),
      help: { type: 'boolean' },
    },
  });
  if (values.help) return undefined;
  const number = (name: 'turns' | 'seconds' | 'warm-up', min: number): number => {
    if (Number(values[name]) >= min) return Number(values[name]);
    throw new Error(`--${name}: '${values[name]}' is not a number of at least ${min}`);
  };
  const prefixes = values.rows.split(',');
  const rows = CONSUL_ROWS.filter(({ id }) => prefixes.some((prefix) => id.startsWith(prefix)));
  if (rows.length === 0) throw new Error(`--rows: no row starts with '${values.rows}'`);
  return {
    rows,
    turns: number('turns', 1),
    turnMs: number('seconds', 0.1) * 1000,
    warmUpMs: number('warm-up', 0) * 1000,
    nodeArgs: values['node-args'].split(' ').filter((word) => word !== ''),
  };
}

try {
  const options = readOptions();
  const fixed = { valueBytes: 256, flags: [], against: undefined, chart: undefined };
  if (options === undefined) process.stdout.write(USAGE);
  else await benchHeadline({ ...options, ...fixed, printsTurns: false });
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exit(1);
}
