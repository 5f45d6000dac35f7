// Prints how many milliseconds each kind of durable write to the given file takes, as JSON.
import fs from 'node:fs';
import { promisify } from 'node:util';

const { O_CREAT, O_DSYNC, O_WRONLY } = fs.constants;
const file = fs.openSync(process.argv[2], O_CREAT | O_WRONLY | O_DSYNC);
const part = Buffer.alloc(1);
const calls = {
  writeSync: () => fs.writeSync(file, part, 0, 1, 0),
  writevSync: () => fs.writevSync(file, [part, part], 0),
  write: () => promisify(fs.write)(file, part, 0, 1, 0),
  writev: () => promisify(fs.writev)(file, [part, part], 0),
  fsync: () => promisify(fs.fsync)(file),
  fdatasync: () => promisify(fs.fdatasync)(file),
};

const times = {};
for (const [name, call] of Object.entries(calls)) {
  const startMs = performance.now();
  await call();
  times[name] = performance.now() - startMs;
}
console.log(JSON.stringify(times));
