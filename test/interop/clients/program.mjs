// Runs the commands of programs.ts with the Node.js client.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { connect } from '@lockstep/client';

const [clients, calls, configs] = [new Map(), new Map(), new Map()];

async function outcomeOf(action) {
  try {
    await action();
    return 'ok';
  } catch (error) {
    if (error instanceof TypeError || error instanceof RangeError) return 'invalid';
    return error.name === 'AbortError' ? 'cancelled' : `${error.name} ${error.reason ?? ''}`.trim();
  }
}

function flagsOf(hold) {
  const fired = ['stopping', 'signal'].filter((name) => hold[name].aborted);
  try {
    hold.assertHeld();
    return [...fired, 'valid'].join(' ');
  } catch {
    return fired.join(' ');
  }
}

async function run(client, how, name, { owner, ...options }, work) {
  if (how === 'lock') return client.withLock(name, { ...options, owner }, work);
  if (how === 'lead') return client.lead(name, { ...options, value: owner }, work);
  const hold = await client.tryLock(name, options);
  if (hold === null) throw { name: 'LockBusyError' };
  await work(hold)
    .then(() => hold.assertHeld())
    .finally(() => hold.release());
}

function parse(keys) {
  const text = [...keys].map(([key, value]) => `${key}=${Buffer.from(value)}`).sort();
  if (text.join().includes('=bad')) throw new SyntaxError();
  return text.join();
}

const commands = {
  connect: (id, { tls: files, ...options }) =>
    outcomeOf(async () => {
      const contents = Object.entries(files ?? {}).map(([key, file]) => [key, readFileSync(file)]);
      clients.set(id, await connect({ ...options, tls: files && Object.fromEntries(contents) }));
    }),
  close: (id) => clients.get(id)?.close(),
  begin(id, client, how, name, options) {
    const call = { holds: [], outcome: 'pending', caller: new AbortController() };
    calls.set(id, call);
    async function work(hold) {
      call.holds.push(hold);
      const ending = await new Promise((finish) => Object.assign(call, { finish }));
      if (ending === 'throw') throw new SyntaxError();
    }
    const all = { ...options, signal: call.caller.signal };
    void outcomeOf(() => run(clients.get(client), how, name, all, work)).then((outcome) =>
      Object.assign(call, { outcome }),
    );
  },
  seen(id) {
    const { holds, outcome } = calls.get(id);
    const flags = holds.slice(-1).map(flagsOf).join();
    return { tokens: holds.map(({ token }) => token), flags, outcome };
  },
  finish: (id, how) => calls.get(id).finish?.(how),
  cancel: (id) => calls.get(id).caller.abort(),
  commit(id, put, value, remove) {
    const hold = calls.get(id).holds.at(-1);
    return outcomeOf(() => hold.commit([{ put, value }, { delete: remove }]));
  },
  get: async (client, key) => (await clients.get(client).get(key))?.toString(),
  leader: (client, name) => clients.get(client).leader(name),
  stepDown: (client, name) => clients.get(client).requestStepDown(name),
  watch: (id, client, prefix) =>
    outcomeOf(async () => configs.set(id, await clients.get(client).config(prefix, parse))),
  watched(id) {
    const { value, connected, error } = configs.get(id);
    return { value, connected, failed: Boolean(error) };
  },
};

if (process.argv[2] === 'job') {
  const client = await connect({ endpoints: process.argv[3] });
  process.on('SIGTERM', () => process.exit(client.close() && 1));
  await client.lock(process.argv[4], { ttl: 120_000 });
  await once(spawn('sh', ['-c', process.argv[5]], { stdio: 'inherit' }), 'exit');
}

createInterface(process.stdin)
  .on('line', async (line) => {
    const [number, command, ...words] = JSON.parse(line);
    console.log(JSON.stringify([number, await commands[command](...words)]));
  })
  .on('close', () => process.exit());
