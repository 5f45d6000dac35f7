import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { createLocalReplica, LocalCheckpoint } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { EXTENSIONS } from 'lockstep/dist/adapters/registry.js';
import { nodeClock, nodeScheduler } from 'lockstep/dist/member/node-ports.js';
import { commandsPage } from './commands.ts';
import { render } from './markdown.ts';
import { metricsPage } from './metrics.ts';
import { clusterOptionsPage, errorsPage, exitCodesPage, flagsPage } from './tables.ts';

const REFERENCE = new URL('../../../docs/reference/', import.meta.url);
const { check } = parseArgs({ options: { check: { type: 'boolean' } } }).values;

// A member without log or network has the same options and metrics as a real one.
const checkpoint = new LocalCheckpoint();
const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }];
const bootstrap = { clusterId: 1n, members, options: {} };
const stateMachine = createStateMachine({ extensions: EXTENSIONS, image: checkpoint, bootstrap });
const replica = createLocalReplica({
  stateMachine,
  checkpoint,
  clock: nodeClock,
  scheduler: nodeScheduler,
});
const pages = [
  await commandsPage(),
  flagsPage(),
  clusterOptionsPage(replica.state),
  errorsPage(),
  exitCodesPage(),
  await metricsPage(replica),
];
replica.close();

for (const page of pages) {
  const path = new URL(page.file, REFERENCE);
  const text = render(page);
  if (existsSync(path) && readFileSync(path, 'utf8').replaceAll('\r\n', '\n') === text) continue;
  if (check) {
    console.error(`docs/reference/${page.file} is out of date; run \`npm run docs\``);
    process.exitCode = 1;
  } else {
    writeFileSync(path, text);
    console.log(`wrote docs/reference/${page.file}`);
  }
}
