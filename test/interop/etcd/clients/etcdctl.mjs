/**
 * etcdctl as scripts use it: workers that count under `lock`, a `lease keep-alive`, a `watch` that
 * must see every version. Prints "half" when half of the rounds are done and ends with "ok";
 * whoever runs it kills the leader in between.
 *
 *     node etcdctl.mjs ETCDCTL HOST:PORT,HOST:PORT,… ROUNDS
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

const WORKERS = 3;
const [etcdctl, endpoints] = process.argv.slice(2);
const rounds = Number(process.argv[4]);
const prefix = `etcdctl-${process.pid}`;
const counter = `${prefix}/counter`;

const children = [];
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

function start(args, input = '') {
  const child = spawn(etcdctl, [`--endpoints=${endpoints}`, ...args], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  children.push(child);
  child.stdin.on('error', () => undefined).end(input);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return { child, closed: once(child, 'close'), line: async () => (await lines.next()).value };
}

/** Repeats what may safely be done twice until it gives something. */
async function again(act) {
  const deadline = performance.now() + 120_000;
  while (performance.now() < deadline) {
    const result = await act();
    if (result !== undefined) return result;
  }
  throw new Error(`no success: ${act}`);
}

/** The first line that a command prints when it succeeds. */
const run = (args, input) =>
  again(async () => {
    const { line, closed } = start(args, input);
    const [first = '', [code]] = await Promise.all([line(), closed]);
    return code === 0 ? first : undefined;
  });
const get = (key) => run(['get', key, '--print-value-only']);

/** `lock` prints its key when it holds, and lets go when it is told to end. */
const lock = () =>
  again(async () => {
    const holder = start(['lock', `${prefix}/lock`, '--ttl=15']);
    return (await holder.line()) === undefined ? undefined : holder;
  });

const { header } = JSON.parse(await run(['put', counter, '0', '-w', 'json']));
const watch = start(['watch', counter, `--rev=${header.revision + 1}`]);
const [, lease] = (await run(['lease', 'grant', '15'])).split(' ');
const keeper = start(['lease', 'keep-alive', lease]);
await run(['put', `${prefix}/leased`, 'x', `--lease=${lease}`]);

let done = 0;
async function work() {
  for (let round = 0; round < rounds; round++) {
    const holder = await lock();
    const value = Number(await get(counter));
    // What failed on the way may have been done. Two holders at once would lose a count.
    await run(['txn'], `value("${counter}") = "${value}"\n\nput ${counter} ${value + 1}\n\n\n`);
    holder.child.kill('SIGTERM');
    await holder.closed;
    done += 1;
    if (done === Math.floor((rounds * WORKERS) / 2)) console.log('half');
  }
}
await Promise.all(Array.from({ length: WORKERS }, work));

assert.equal(Number(await get(counter)), rounds * WORKERS);
for (let value = 1; value <= rounds * WORKERS; value++) {
  for (const line of ['PUT', counter, `${value}`]) assert.equal(await watch.line(), line);
}
const [renewal] = await Promise.race([once(keeper.child.stdout, 'data'), keeper.closed]);
assert.match(`${renewal}`, /keepalived with TTL\(15\)/);
assert.equal(await get(`${prefix}/leased`), 'x');
for (const { child } of [watch, keeper]) child.kill('SIGKILL');
console.log('ok');
