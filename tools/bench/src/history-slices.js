// Loaded into the member. Reports the most CPU time that its main thread used between two timers,
// which other processes on the machine do not inflate. Linux only.
import { openSync, readSync } from 'node:fs';

const file = openSync(`/proc/self/task/${process.pid}/schedstat`);
const buffer = Buffer.alloc(64);
const cpuMs = () =>
  Number.parseInt(buffer.toString('latin1', 0, readSync(file, buffer, 0, 64, 0)), 10) / 1e6;

let [start, last, sliceMs] = [0, 0, 0];
setInterval(() => {
  const now = cpuMs();
  [sliceMs, last] = [Math.max(sliceMs, now - last), now];
}, 1).unref();
process.on('message', () => {
  process.send({ sliceMs, cpuMs: last - start });
  [start, sliceMs] = [last, 0];
});
