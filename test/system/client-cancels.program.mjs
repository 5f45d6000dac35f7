// Ends calls at the worst moment for Node's HTTP/2: while it reads a member's refusal, and another
// request waits to be written. A client does so when a stream ends because its login is outdated.
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { Http2Channel } from '../../packages/client/dist/connection/channel.js';
import { endpointsOf } from '../../packages/client/dist/connection/endpoints.js';
import { WATCH } from '../../packages/client/dist/etcd.js';

const [endpoints, ending] = process.argv.slice(2);
const ROUNDS = 40;
const REFUSED = { ...WATCH, path: '/no.Such/Method' };
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

async function round() {
  const channel = new Http2Channel(endpointsOf({ endpoints })[0]);
  const open = (method, onEnd = () => {}) => channel.open(method, {}, { onReply() {}, onEnd });
  const refusal = (handle) => new Promise((resolve) => open(REFUSED, () => resolve(handle?.())));
  const other = open(WATCH);
  await refusal();
  await sleep(1);

  const ended = refusal(() => (ending === 'call' ? other.cancel() : channel.close()));
  await setImmediate();
  // Timers run before input is read, so the refusal finds this request unwritten.
  setTimeout(() => open(WATCH), 0);
  block(20);
  await ended;
  await sleep(1);
  channel.close();
}

// A channel does not keep its process running.
const running = setInterval(() => {}, 60_000);
for (let count = 0; count < ROUNDS; count++) await round();
clearInterval(running);
