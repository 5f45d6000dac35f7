// One process of node.test.ts: registers and counters on @lockstep/node, called through IPC.
import net from 'node:net';
import { openNode, recoverCluster } from '@lockstep/node';

const { recoverAt, ...options } = JSON.parse(process.argv[2] ?? '');
/** @type {Map<string, any>} */
const values = new Map();

// The relays recognize a connection's member by its source address.
const { connect } = net;
const localAddress = `127.0.1.${options.id}`;
Object.assign(net, { connect: (/** @type {any} */ to) => connect({ ...to, localAddress }) });

/** @type {import('@lockstep/node').NodeOptions<unknown>} */
const all = {
  ...options,
  apply(command) {
    const { op, key, value } = JSON.parse(command.toString());
    values.set(key, op === 'add' ? (values.get(key) ?? 0) + value : value);
    return op === 'add' ? values.get(key) : undefined;
  },
  *snapshot() {
    for (const pair of values) yield JSON.stringify(pair);
  },
  async restore(chunks) {
    values.clear();
    for await (const chunk of chunks) {
      const [key, value] = JSON.parse(chunk.toString());
      values.set(key, value);
    }
  },
};
const recovered = recoverAt && (await recoverCluster(all, recoverAt));
const node = await openNode({ ...all, ...recovered });

/** @type {(request: any) => Promise<unknown>} */
async function answer(request) {
  const { op, key, args } = request;
  if (op === 'read') return node.read().then(() => values.get(key) ?? null);
  if (op === 'write' || op === 'add') return node.propose(JSON.stringify(request));
  return op === 'leader' ? node.leader : /** @type {any} */ (node)[op](...args);
}

process.on('message', async (/** @type {any} */ { number, request }) => {
  const reply = await answer(request).then(
    (result) => ({ outcome: 'ok', result }),
    ({ outcome, message }) => ({
      outcome: outcome === 'failed' ? 'fail' : 'unknown',
      error: message,
    }),
  );
  process.send?.({ number, reply });
});
process.on('disconnect', () => process.exit());
process.send?.({ number: 0, reply: { outcome: 'ok', result: recovered } });
