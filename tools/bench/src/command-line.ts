import { parseArgs } from 'node:util';

export const PARTS = ['core', 'ceilings', 'etcd', 'zookeeper', 'redis', 'hand-over'] as const;

const USAGE = `npm run bench -- [options] [PART …]
  PART              ${PARTS.join(', ')}; default: all
  --clients A,B     how many at a time (default 1,10,100,500; Redis also 50)
  --only TEXT       lines of the table whose workload has that in its name
  --seconds N       each line (default 5)
  --warm-up N       seconds before the first line of a workload (default 10)
  --value N         bytes of a value (default 256)
  --leases N        leases kept alive by the etcd part (default 100000)
  --one-member      clients talk to one member only; default: spread over all three
  --node-args TEXT  options of Node.js for our members
  --etcd-grpc NAME  gRPC server of our members: builtin (default) or grpc-js
  --no-rival        leave out the originals
  --history FILE    records what clients of our door see, for npm run check-history; one part only
`;

const OPTIONS = {
  clients: { type: 'string' },
  only: { type: 'string', default: '' },
  seconds: { type: 'string', default: '5' },
  /** Before the first line of a workload, at 100 clients: a JIT compiles late. */
  'warm-up': { type: 'string', default: '10' },
  value: { type: 'string', default: '256' },
  leases: { type: 'string', default: '100000' },
  'one-member': { type: 'boolean', default: false },
  'node-args': { type: 'string', default: '' },
  'etcd-grpc': { type: 'string', default: 'builtin' },
  'no-rival': { type: 'boolean', default: false },
  /** Costs the load generator. */
  history: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

/** What was typed. Help, or one line on what is wrong with it, ends the process. */
export function readCommandLine() {
  try {
    const { values, positionals } = parseArgs({ allowPositionals: true, options: OPTIONS });
    if (values.help) {
      process.stdout.write(USAGE);
      process.exit(0);
    }
    const parts: readonly string[] = positionals.length > 0 ? positionals : PARTS;
    const unknown = parts.find((part) => !(PARTS as readonly string[]).includes(part));
    if (unknown !== undefined) {
      throw new Error(`no part '${unknown}'; there are ${PARTS.join(', ')}`);
    }
    const { clients, seconds, value, leases, 'warm-up': warmUp } = values;
    const rest = { seconds, value, leases, 'warm-up': warmUp };
    const numbers = { clients: clients?.split(',') ?? [], ...rest };
    for (const [name, given] of Object.entries(numbers)) {
      const wrong = [given].flat().find((text) => !/^\d+(\.\d+)?$/.test(text));
      if (wrong !== undefined) throw new Error(`--${name}: '${wrong}' is no number`);
    }
    if (!['builtin', 'grpc-js'].includes(values['etcd-grpc'])) {
      throw new Error('--etcd-grpc is builtin or grpc-js');
    }
    // Each part has servers of its own, and with them a history of its own.
    if (values.history !== undefined && parts.length !== 1) {
      throw new Error('--history records one part; name one of etcd, zookeeper, redis');
    }
    return { values, parts };
  } catch (error) {
    console.error(`bench: ${(error as Error).message}; --help shows the options`);
    return process.exit(2);
  }
}
