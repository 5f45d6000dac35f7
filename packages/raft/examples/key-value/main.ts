// One member of a replicated key-value store. README.md has the commands.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { openDisk } from './disk.ts';
import { createHttpServer, isAddress, isPositiveInteger } from './http.ts';
import { Member } from './member.ts';
import type { Snapshot } from './snapshot.ts';

const TICK_MS = 100;

/** The state before entry 1. A member that joins later starts from it too. */
function initialSnapshot(initialMembers: readonly string[]): Snapshot {
  const addresses = new Map(initialMembers.map((address, i) => [i + 1, address]));
  const voters = [...addresses.keys()];
  const configuration = {
    voters,
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  return { meta: { index: 0, term: 0, configuration }, state: { values: new Map(), addresses } };
}

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      id: { type: 'string', default: '' },
      cluster: { type: 'string', default: '127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503' },
      listen: { type: 'string' },
      'snapshot-entries': { type: 'string', default: '1000' },
    },
  });
  for (const name of ['id', 'snapshot-entries'] as const) {
    if (!isPositiveInteger(flags[name])) throw new Error(`--${name} must be a positive integer`);
  }
  const id = Number(flags.id);
  const initialMembers = flags.cluster.split(',');
  const address = flags.listen ?? initialMembers[id - 1] ?? '';
  if (!initialMembers.every(isAddress)) throw new Error('--cluster must be HOST:PORT,HOST:PORT,…');
  if (!isAddress(address)) throw new Error(`member ${id} needs --listen HOST:PORT`);
  const cluster = createHash('sha256').update(flags.cluster).digest('hex').slice(0, 16);

  const initial = initialSnapshot(initialMembers);
  const available = (): void => member.logAvailable();
  const disk = await openDisk(`member-${id}`, { cluster, member: id }, initial, available);
  const member = new Member({ cluster, id, address }, disk, Number(flags['snapshot-entries']));
  const [host, port] = address.split(':');
  await once(createHttpServer(member, cluster).listen(Number(port), host), 'listening');
  setInterval(() => member.tick(), TICK_MS);
  console.log(`member ${id} listens on ${address}`);
}

main().catch((error: Error) => {
  console.error(error.message);
  process.exit(1);
});
