// Runs the commands of programs.ts with the Node.js client.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

const { connect, createClient } = await import(process.env.CLIENT ?? '@lockstep/client');

const [clients, calls, configs, followers] = [new Map(), new Map(), new Map(), new Map()];
const [recipes, groups] = [new Map(), new Map()];
let logs = '';
process.removeAllListeners('warning').on('warning', (warning) => {
  if (/^LOCKSTEP_(CAMPAIGN|JOB|GROUP)$/.test(warning.code)) logs += `${warning.message}\n`;
  else console.error(warning);
});

const outcomeOf = (action) => resultOf(() => action().then(() => 'ok'));

async function resultOf(action) {
  try {
    return await action();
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

async function run(client, how, name, { owner, permits, ...options }, work) {
  if (how === 'semaphore') return client.withSemaphore(name, permits, options, work);
  if (how === 'locks') return client.withLocks(name, options, work);
  if (how === 'lock') return client.withLock(name, { ...options, owner }, work);
  if (how === 'lead') return client.lead(name, { ...options, value: owner }, work);
  const hold = await client.tryLock(name, options);
  if (hold === null) throw { name: 'LockBusyError' };
  await work(hold).finally(() => hold[Symbol.asyncDispose]());
}

async function runJobs(client, name, { ttl, margin }, call, outer) {
  const finished = new AbortController();
  const stop = AbortSignal.any([outer.signal, finished.signal]);
  call.finish = () => finished.abort();
  async function job(hold) {
    call.jobs += 1;
    if (!stop.aborted) await Promise.race([stop, hold.signal].map((one) => once(one, 'abort')));
  }
  while (!stop.aborted) {
    await client.withLock(name, { ttl, margin }, job).catch((error) => {
      if (error.code !== 'LOCK_LOST') throw error;
    });
  }
  call.ended += 1;
}

async function takeTurn(turns, { endings = [], onStop, log }, hold, subject, attempt) {
  const note = (what) =>
    log && appendFileSync(log, `${JSON.stringify([what, subject, hold.token])}\n`);
  const turn = { hold, subject, attempt };
  const planned = endings[turns.push(turn) - 1];
  note('begin');
  const ending = await new Promise((end) => {
    turn.end = end;
    if (planned) end(planned);
    if (onStop !== 'stay') hold.stopping.addEventListener('abort', () => end('return'));
  });
  note('end');
  turn.hasEnded = true;
  if (ending === 'throw') throw new SyntaxError('the work has failed');
  if (ending === 'fatal') throw 'the work has failed';
}

const entryOf = (entry) =>
  entry && { key: entry.key, value: `${entry.value}`, revision: entry.revision };

function parse(keys) {
  const text = [...keys].map(([key, value]) => `${key}=${Buffer.from(value)}`).sort();
  if (text.join().includes('=bad')) throw new SyntaxError();
  if (text.join().includes('=fatal')) throw undefined;
  return text.join();
}

const commands = {
  connect: (id, { tls: files, lazy, ...options }) =>
    outcomeOf(async () => {
      const contents = Object.entries(files ?? {}).map(([key, file]) => [key, readFileSync(file)]);
      const all = { ...options, tls: files && Object.fromEntries(contents) };
      clients.set(id, lazy ? createClient(all) : await connect(all));
    }),
  close: (id) => clients.get(id)?.close(),
  begin(id, client, how, name, { jobs, ...options }) {
    const call = {
      holds: [],
      jobs: 0,
      ended: 0,
      outcome: 'pending',
      caller: new AbortController(),
    };
    calls.set(id, call);
    async function work(hold) {
      call.holds.push(hold);
      if (jobs) return runJobs(clients.get(client), jobs, options, call, hold);
      const ending = await new Promise((finish) => Object.assign(call, { finish }));
      if (ending === 'throw') throw new SyntaxError();
    }
    const all = { ...options, signal: call.caller.signal };
    void outcomeOf(() => run(clients.get(client), how, name, all, work)).then((outcome) =>
      Object.assign(call, { outcome }),
    );
  },
  seen(id) {
    const { holds, outcome, jobs, ended } = calls.get(id);
    const flags = holds.slice(-1).map(flagsOf).join();
    return { tokens: holds.map(({ token }) => token), flags, outcome, jobs, ended };
  },
  finish: (id, how) => calls.get(id).finish?.(how),
  cancel: (id) => calls.get(id).caller.abort(),
  commit(id, put, value, remove) {
    const hold = calls.get(id).holds.at(-1);
    return outcomeOf(() => hold.commit([{ put, value }, { delete: remove }]));
  },
  recipe(id, client, how, name, { endings, onStop, log, takes, ...options }) {
    const call = { turns: [], outcome: 'pending', caller: new AbortController() };
    recipes.set(id, call);
    async function work(hold, what) {
      if (takes) await clients.get(client).withLock(takes, () => undefined);
      const subject = what.due?.getTime() ?? what;
      await takeTurn(call.turns, { endings, onStop, log }, hold, subject, what.attempt);
    }
    const all = { ...options, signal: call.caller.signal };
    void outcomeOf(() => clients.get(client)[how](name, all, work)).then((outcome) =>
      Object.assign(call, { outcome }),
    );
  },
  turns(id) {
    const { turns, outcome } = recipes.get(id);
    const describe = ({ hold, subject, attempt, hasEnded }) => {
      return { subject, attempt, token: hold.token, flags: hasEnded ? 'ended' : flagsOf(hold) };
    };
    return { turns: turns.map(describe), outcome };
  },
  end(id, ending, subject) {
    for (const turn of recipes.get(id).turns)
      if (turn.subject === (subject ?? turn.subject)) turn.end(ending);
  },
  cancelRecipe: (id) => recipes.get(id).caller.abort(),
  instances: (client, name) => clients.get(client).instances(name),
  async watchedInstances(client, name) {
    if (!groups.has(client)) groups.set(client, await clients.get(client).watchInstances(name));
    return groups.get(client).value;
  },
  get: async (client, key) => (await clients.get(client).get(key))?.toString(),
  put: (client, key, value, revision) =>
    resultOf(() => clients.get(client).put(key, value, { ifRevision: revision ?? undefined })),
  delete: (client, key, revision) =>
    resultOf(() => clients.get(client).delete(key, { ifRevision: revision ?? undefined })),
  entry: async (client, key) => entryOf(await clients.get(client).entry(key)),
  list: async (client, prefix) => (await clients.get(client).list(prefix)).map(entryOf),
  status: (client) => clients.get(client).status(),
  telemetry: () => ({ logs }),
  follow(id, client, name) {
    followers.set(id, []);
    void (async () => {
      for await (const leader of clients.get(client).leaders(name)) followers.get(id).push(leader);
    })();
  },
  followed: (id) => followers.get(id),
  leader: (client, name) => clients.get(client).leader(name),
  stepDown: (client, name) => clients.get(client).requestStepDown(name),
  watch: (id, client, prefix, initial) =>
    outcomeOf(async () => {
      const options = initial === null ? {} : { initial };
      configs.set(id, await clients.get(client).config(prefix, parse, options));
    }),
  watched(id) {
    const { value, connected, error } = configs.get(id);
    return { value, connected, failed: Boolean(error) };
  },
};

if (process.argv[2] === 'job') {
  const client = await connect({ endpoints: process.argv[3], timeout: 120_000 });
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
