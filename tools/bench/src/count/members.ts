// The counted process: three members of one bundle. After each iteration of its event loop, it
// waits until the clients, in the parent process, have read their replies and sent their requests.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import { readFileSync, readSync, write, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { GCProfiler, getHeapStatistics } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { CONTROL_FD, Order, type Plan, Report } from './control.ts';
import { advance } from './virtual-node.ts';

const IDLE_STEP_MS = 10;
/** No flag sets this distance. A build has it in one of two forms. */
const HASH_CHECKS = /(?<=^var HASH_CHECK_ENTRIES = |^hashCheckEntries: )1e4/m;

const plan = JSON.parse(process.argv[2]!) as Plan;
const report = Buffer.of(Report.starting);
const order = Buffer.of(Order.idle);
const collections = new GCProfiler();
let usedAtStart = 0;
let cpuAtStart = process.cpuUsage();

/** A child inherits Cachegrind's counts, and writes them out when it fails to start. */
function saveCounts(): void {
  spawnSync('/dev/null/none', { stdio: 'ignore' });
}

function begin(): void {
  collections.start();
  usedAtStart = getHeapStatistics().used_heap_size;
  saveCounts();
  cpuAtStart = process.cpuUsage();
}

function end(): void {
  const { user, system } = process.cpuUsage(cpuAtStart);
  saveCounts();
  let allocated = getHeapStatistics().used_heap_size - usedAtStart;
  for (const { beforeGC, afterGC } of collections.stop().statistics) {
    allocated += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  }
  writeSync(1, `allocated ${allocated}\nprocessor ${user + system}\n`);
  process.exit(0);
}

function ignore(): void {}

function step(): void {
  // The pool has one thread, so this report follows all file operations so far.
  write(CONTROL_FD, report, 0, 1, null, ignore);
  if (readSync(CONTROL_FD, order, 0, 1, null) === 0) process.exit(1);
  if (order[0] === Order.begin) begin();
  if (order[0] === Order.end) end();
  setImmediate(step);
  advance(order[0] === Order.idle ? IDLE_STEP_MS : plan.stepMs);
}

async function serve(): Promise<void> {
  const main = pathToFileURL(plan.main);
  const built = readFileSync(new URL('bundle/lockstep.js', main), 'latin1');
  assert(HASH_CHECKS.test(built), 'the distance of hash checks was not found in the bundle');
  const source = built.replace(HASH_CHECKS, String(plan.hashCheckEntries));
  const bundle = { exports: {} as { run(): Promise<void> } };
  runInThisContext(source, 'bundle')(bundle, createRequire(main), createRequire, main.href);
  await Promise.all(
    plan.members.map((flags) => {
      process.argv = [process.execPath, plan.main, 'serve', ...flags];
      return bundle.exports.run();
    }),
  );
  report[0] = Report.serving;
}

// Both builds of a comparison need the same revisions, and older ones refuse the flag.
process.env.LOCKSTEP_COUNT_FROM_ONE = 'true';
process.setMaxListeners(0);
setImmediate(step);
void serve();
