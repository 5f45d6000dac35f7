// A counter on three members that survives the loss of its leader.
import { setTimeout as sleep } from 'node:timers/promises';
import { Counter } from './counter.ts';
import { openTransport } from './udp-transport.ts';

const TICK_MS = 50;
const VOTERS = [1, 2, 3];
const ports = new Map<number, number>();
/** The running members, each with the function that stops it. */
const running = new Map<Counter, () => void>();

for (const id of VOTERS) {
  const transport = await openTransport(id, ports, (message) => counter.receive(message));
  const counter: Counter = new Counter(id, VOTERS, transport.send);
  const timer = setInterval(() => counter.tick(), TICK_MS);
  running.set(counter, () => {
    clearInterval(timer);
    transport.close();
    running.delete(counter);
  });
}

async function leader(): Promise<Counter> {
  for (;;) {
    const found = [...running.keys()].find((counter) => counter.isLeader);
    if (found !== undefined) return found;
    await sleep(TICK_MS);
  }
}

const first = await leader();
console.log(`add 5 -> ${await first.add(5)}`);
console.log(`add 2 -> ${await first.add(2)}`);
running.get(first)?.();
console.log('the leader has stopped');
const second = await leader();
console.log(`add 3 -> ${await second.add(3)}`);
for (const stop of running.values()) stop();
