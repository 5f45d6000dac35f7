import { parseArgs } from 'node:util';
import { showPausedHolder } from './paused-holder.ts';

const USAGE = `npm run examples -- paused-holder [RESOURCE…] [--redis HOST:PORT]

  paused-holder    a worker is paused past its lease and writes late, on nine kinds of resource
  RESOURCE         only those with such a word in their name: file, HTTP, SQLite, S3 …
  --redis          Redis port of a running Lockstep; without it one is started for the example`;

// Each server and worker is ended at exit, by a listener of its own.
process.setMaxListeners(0);

const { positionals, values } = parseArgs({
  // What is mistyped is answered with what there is.
  strict: false,
  allowPositionals: true,
  options: { redis: { type: 'string' }, help: { type: 'boolean' } },
});
const { help, redis, ...unknown } = values;
if (help === true) {
  console.log(USAGE);
  process.exit(0);
}
const [example, ...only] = positionals;
const isKnown = example === 'paused-holder' && Object.keys(unknown).length === 0;
if (isKnown && typeof redis !== 'boolean') {
  process.exit((await showPausedHolder(redis, only)) ? 0 : 1);
}
console.error(USAGE);
process.exit(2);
