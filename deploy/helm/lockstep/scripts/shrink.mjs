// Runs before an upgrade deletes pods, so that no voter is missing meanwhile.
import { logIn } from './certificates.mjs';
import { readyPods } from './kubernetes.mjs';
import { PODS, removeMembers, SURPLUS } from './members.mjs';

await logIn();
await readyPods(PODS);
await removeMembers(SURPLUS);
