// npm `consul`: holds a lock until stdin ends. The library leaves renewals to the program.
//
//     node npm-consul-holder.mjs HOST:PORT
import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import Consul from 'consul';

const [host, port] = process.argv[2].split(':');
const consul = new Consul({ host, port: Number(port) });
const { ID: id } = await consul.session.create({ ttl: '15s' });
assert(await consul.kv.set({ key: 'held/npm', value: '', acquire: id }));
console.log('held');
const renewals = setInterval(() => consul.session.renew(id).catch(console.error), 3000);
await text(process.stdin);
clearInterval(renewals);
assert(await consul.kv.set({ key: 'held/npm', value: '', release: id }));
consul.destroy();
