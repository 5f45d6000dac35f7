// The members' names, and the `lockstep` commands that change the membership.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { waitFor } from './steps.mjs';

export const { STATEFUL_SET: NAME, NAMESPACE, POD = '' } = process.env;
export const DATA = '/var/lib/lockstep/data';
const REPLICAS = Number(process.env.REPLICAS ?? readFileSync('/scripts/replicas', 'utf8'));
const COMMAND_MS_MAX = 600_000;

export const POSSIBLE = [0, 1, 2, 3, 4].map((ordinal) => `${NAME}-${ordinal}`);
export const INITIAL = POSSIBLE.slice(0, 3);
export const PODS = POSSIBLE.slice(0, REPLICAS);
export const SURPLUS = POSSIBLE.slice(REPLICAS);

/** @type {(pod: string) => string} */
export const hostOf = (pod) => `${pod}.${NAME}-peers.${NAMESPACE}.svc`;
/** @type {(pods: string[]) => string} */
export const clusterOf = (pods) => pods.map((pod) => `${pod}=${hostOf(pod)}:2380`).join();
/** @type {(pods: string[]) => string} */
export const adminOf = (pods) => `--admin=${pods.map((pod) => `https://${hostOf(pod)}:7070`)}`;

/** @type {(...words: string[]) => string} */
export function lockstep(...words) {
  // Only the script itself may trust the API server's CA.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };
  const result = spawnSync('lockstep', words, { env, encoding: 'utf8', timeout: COMMAND_MS_MAX });
  if (result.status !== 0) throw result.error ?? new Error(result.stderr.trim());
  return result.stdout;
}

/** @type {(...words: string[]) => string} */
const member = (...words) => lockstep('member', ...words, adminOf(PODS));

/** @type {() => Promise<{ name: string, role: string, started: boolean }[]>} */
export const listMembers = () =>
  waitFor('a quorum', () => JSON.parse(member('list', '--json')).members);

/** @type {(pod: string) => boolean} */
export function answersReady(pod) {
  try {
    lockstep('probe', 'readyz', adminOf([pod]));
    return true;
  } catch {
    return false;
  }
}

/**
 * Why this pod's member waits without data. Undefined if it has data or does not answer.
 * @type {(pod: string) => string | undefined}
 */
export function whyEmpty(pod) {
  try {
    lockstep('member', 'list', adminOf([pod]));
    return undefined;
  } catch (error) {
    return /\S+ has no data in .*/.exec(String(error))?.[0];
  }
}

/** @type {(pod: string) => boolean} */
export const waitsToJoin = (pod) => whyEmpty(pod)?.includes('waits to join') === true;

/** @type {() => boolean} */
export const hasData = () => existsSync(`${DATA}/identity.json`);

/** @type {(pods: string[]) => Promise<unknown>} */
export const addVoters = (pods) =>
  waitFor(`${pods.join(', ')} to vote`, async () => {
    const roles = new Map((await listMembers()).map(({ name, role }) => [name, role]));
    // A cluster has at most one learner, so one that an earlier run has left comes first.
    const learners = pods.filter((pod) => roles.get(pod) === 'learner');
    for (const pod of [...learners, ...pods.filter((pod) => !roles.has(pod))]) {
      // A learner that cannot start would block every other addition.
      if (!roles.has(pod) && !waitsToJoin(pod)) {
        throw new Error(
          `${pod} does not wait to join yet. If it stays Pending, it may need a node. If its ` +
            `log says that it was removed, delete pvc/data-${pod} and pod/${pod}.`,
        );
      }
      console.log(`Adding ${pod}`);
      if (!roles.has(pod)) member('add', pod, `--peer=${hostOf(pod)}:2380`);
      console.log(member('promote', pod, '--wait').trim());
    }
    return pods.every((pod) => roles.get(pod) !== 'joining');
  });

/** @type {(pods: string[]) => Promise<unknown>} */
export const removeMembers = (pods) =>
  waitFor(`the removal of ${pods.join(', ')}`, async () => {
    for (const { name } of await listMembers()) {
      if (pods.includes(name)) console.log(member('remove', name).trim());
    }
    return true;
  });
