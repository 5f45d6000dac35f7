// One member of a counter on @lockstep/node, at its defaults. For each line `PROPOSERS MS` on its
// input, the leader proposes for that long and prints `COMMANDS SECONDS`. A follower prints `0 0`.
import { createInterface } from 'node:readline';
import { openNode } from '@lockstep/node';

const COMMAND_BYTES = 100;

const [id = '', directory = '', ...addresses] = process.argv.slice(2);
let count = 0;
const node = await openNode({
  id: Number(id),
  directory,
  peers: Object.fromEntries(addresses.map((address, i) => [i + 1, address])),
  apply: () => ++count,
  snapshot: () => String(count),
  async restore(chunks) {
    for await (const chunk of chunks) count = Number(chunk.toString());
  },
  log() {},
});
if (id === '1') await node.bootstrap();

/** @type {(proposers: number, ms: number) => Promise<string>} */
async function turn(proposers, ms) {
  const startMs = performance.now();
  let commands = 0;
  const propose = async () => {
    for (; performance.now() - startMs < ms; commands++) {
      await node.propose(Buffer.allocUnsafe(COMMAND_BYTES).fill(0));
    }
  };
  await Promise.all(Array.from({ length: proposers }, propose));
  return `${commands} ${(performance.now() - startMs) / 1000}`;
}

for await (const line of createInterface(process.stdin)) {
  const [proposers = 0, ms = 0] = line.split(' ').map(Number);
  console.log(node.leader === Number(id) ? await turn(proposers, ms) : '0 0');
}
process.exit();
