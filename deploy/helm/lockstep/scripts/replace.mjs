// Run in a pod whose volume was lost. Its member has forgotten its votes, so it needs a new id.
import { existsSync } from 'node:fs';
import { addVoters, DATA, listMembers, POD, PODS, removeMembers } from './members.mjs';
import { fail } from './steps.mjs';

if (process.argv.length > 2) fail('This script takes no arguments. Run it in the pod to replace.');
if (!PODS.includes(POD)) fail(`${POD} is not one of the release's replicas. Set them with Helm.`);
const own = (await listMembers()).find(({ name }) => name === POD);
if (!existsSync(`${DATA}/identity.json`)) {
  if (own?.started) await removeMembers([POD]);
} else if (own?.role !== 'learner') {
  fail(`${POD} has data, so nothing was changed. To discard it, delete the pod and its claim.`);
}
await addVoters([POD]);
