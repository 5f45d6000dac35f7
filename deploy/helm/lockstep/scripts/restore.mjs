// Run in the first pod when all volumes are empty, with the arguments of `snapshot restore`.
// The other members join the restored one, so they cannot restore different points.
import { spawnSync } from 'node:child_process';
import { renameSync, rmSync } from 'node:fs';
import { addVoters, clusterOf, DATA, NAME, POD, PODS, whyEmpty } from './members.mjs';
import { fail } from './steps.mjs';

const DRAFT = `${DATA}-restored`;

/** A member with data could serve beside the restored cluster, behind the same Service. */
function requireAllEmpty() {
  const pod = PODS.find((one) => !whyEmpty(one)?.includes('waits to join'));
  if (pod === undefined) return;
  fail(
    `Nothing was restored: ${pod} has data, does not answer yet, or waits to form a cluster. ` +
      'Every pod must run on an empty volume, and a new install needs bootstrap=false.',
  );
}

if (POD !== PODS[0]) fail(`Run the restore in ${NAME}-0.`);
requireAllEmpty();
rmSync(DRAFT, { recursive: true, force: true });
const own = [`--name=${POD}`, `--data-dir=${DRAFT}`, `--initial-cluster=${clusterOf([POD])}`];
const { status, stdout } = spawnSync(
  'lockstep',
  ['snapshot', 'restore', ...process.argv.slice(2), ...own],
  { stdio: ['inherit', 'pipe', 'inherit'], encoding: 'utf8' },
);
if (status !== 0) fail('Nothing was restored.');
// The rest says how to start a member by hand.
console.log(stdout.split(/\n(?:For a rehearsal|Next:)/)[0]);
if (!stdout.startsWith('Restored')) fail('Nothing was restored.');
requireAllEmpty();
// The waiting member notices that its directory was replaced.
rmSync(DATA, { recursive: true });
renameSync(DRAFT, DATA);
await addVoters(PODS);
