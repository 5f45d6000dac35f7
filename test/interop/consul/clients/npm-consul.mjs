// npm `consul`: workers that count under a lock, and a watch that follows the counter. Prints
// "half" after half of the rounds and "ok" at the end. No request is repeated.
//
//     node npm-consul.mjs HOST:PORT ROUNDS
import assert from 'node:assert/strict';
import { on } from 'node:events';
import Consul from 'consul';

const WORKERS = 3;
const [host, port] = process.argv[2].split(':');
const total = WORKERS * Number(process.argv[3]);
const token = process.env.CONSUL_HTTP_TOKEN;
const consul = new Consul({ host, port: Number(port), ...(token && { defaults: { token } }) });
const { kv, session } = consul;

async function work() {
  const { ID: id } = await session.create({ name: 'worker', ttl: '30s', lockdelay: '0s' });
  for (let round = 0; round < total / WORKERS; round++) {
    while (!(await kv.set({ key: 'npm/lock', value: '', acquire: id }))) {
      const lock = await kv.get('npm/lock');
      if (lock.Session) await kv.get({ key: 'npm/lock', index: lock.ModifyIndex, wait: '5s' });
      await session.renew(id);
    }
    const counter = await kv.get({ key: 'npm/counter', consistent: true });
    const count = Number(counter.Value) + 1;
    const write = { key: 'npm/counter', value: String(count), cas: counter.ModifyIndex };
    assert(await kv.set(write), 'two holders');
    if (count === total / 2) console.log('half');
    await session.renew(id);
    assert(await kv.set({ key: 'npm/lock', value: '', release: id }));
  }
  await session.destroy(id);
}

async function follow() {
  const watch = consul.watch({ method: kv.get, options: { key: 'npm/counter' } });
  let count = 0;
  // An error of the watch ends the loop with that error.
  for await (const [counter] of on(watch, 'change')) {
    assert(Number(counter.Value) >= count, 'the counter went back');
    count = Number(counter.Value);
    if (count === total) return watch.end();
  }
}

assert.equal(await kv.get('npm/counter'), undefined);
await kv.set('npm/counter', '0');
await Promise.all([follow(), ...Array.from({ length: WORKERS }, work)]);
assert.deepEqual(await kv.keys('npm/'), ['npm/counter', 'npm/lock']);
const { Results } = await consul.transaction.create([{ KV: { Verb: 'get', Key: 'npm/counter' } }]);
assert.equal(atob(Results[0].KV.Value), String(total));
await kv.del({ key: 'npm/', recurse: true });
consul.destroy();
console.log('ok');
