// Run in a pod whose volume was lost. Its member has forgotten its votes, so it needs a new id.
import { addVoters, hasData, listMembers, POD, PODS, removeMembers } from './members.mjs';
import { fail } from './steps.mjs';

if (process.argv.length > 2) fail('This script takes no arguments. Run it in the pod to replace.');
if (!PODS.includes(POD)) fail(`${POD} is not one of the release's replicas. Set them with Helm.`);
const members = await listMembers();
const own = members.find(({ name }) => name === POD);
const learner = members.find(({ name, role }) => role === 'learner' && name !== POD)?.name;
if (learner !== undefined) {
  fail(
    `Nothing was changed: only one member can be a learner. Run this script in ${learner} ` +
      `first, or run \`lockstep member remove ${learner}\` in a ready pod.`,
  );
}
if (!hasData()) {
  if (own?.started) await removeMembers([POD]);
} else if (own?.role !== 'learner') {
  fail(`${POD} has data, so nothing was changed. To discard it, delete the pod and its claim.`);
}
await addVoters([POD]);
