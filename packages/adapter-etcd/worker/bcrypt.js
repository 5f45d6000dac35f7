import { parentPort } from 'node:worker_threads';
import { compareSync, hashSync } from 'bcryptjs';

// One job at a time, in order: see src/local/auth/passwords.ts.
parentPort.on('message', ({ id, password, hash, cost }) => {
  const result = hash === undefined ? hashSync(password, cost) : compareSync(password, hash);
  parentPort.postMessage({ id, result });
});
