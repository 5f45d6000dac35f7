// One member of a replicated key-value store. README.md has the commands.
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { openNode } from '@lockstep/node';
import { createHttpServer } from './http.ts';
import { machine } from './state.ts';

function exit(error: Error): never {
  console.error(error.message);
  process.exit(1);
}

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: {
      id: { type: 'string' },
      cluster: { type: 'string', default: '127.0.0.1:7601,127.0.0.1:7602,127.0.0.1:7603' },
      bootstrap: { type: 'boolean' },
      listen: { type: 'string' },
      port: { type: 'string' },
      'snapshot-bytes': { type: 'string', default: '16777216' },
    },
  });
  const id = Number(flags.id);
  const node = await openNode({
    ...machine,
    id,
    directory: `member-${id}`,
    peers: Object.fromEntries(flags.cluster.split(',').map((address, i) => [i + 1, address])),
    listen: flags.listen,
    snapshotBytes: Number(flags['snapshot-bytes']),
  });
  node.on('error', exit);
  if (flags.bootstrap) await node.bootstrap();
  const port = Number(flags.port ?? 7500 + id);
  await once(createHttpServer(node).listen(port, '127.0.0.1'), 'listening');
  console.log(`member ${id} listens on 127.0.0.1:${port}`);
}

main().catch(exit);
