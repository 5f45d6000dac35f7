// Two members at new addresses may reach each other only through a third, until DNS caches expire.
// If both were ready meanwhile, the disruption budget would let the third go.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { readyPods } from './kubernetes.mjs';
import { hostOf, PODS } from './members.mjs';
import { waitFor } from './steps.mjs';

const ANSWER_MS_MAX = 10_000;

/** @type {(pod: any) => Promise<number>} */
async function countPeers({ metadata, status }) {
  const { LOCKSTEP_CACERT = '', LOCKSTEP_ADMIN_TOKEN_FILE = '' } = process.env;
  const authorization = `Bearer ${readFileSync(LOCKSTEP_ADMIN_TOKEN_FILE, 'utf8').trim()}`;
  const request = get({
    host: status.podIP,
    port: 7070,
    path: '/status',
    headers: { host: hostOf(metadata.name), authorization },
    ca: readFileSync(LOCKSTEP_CACERT),
    allowPartialTrustChain: true,
    agent: false,
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
  }).on('error', () => {});
  const [response] = await once(request, 'response');
  const answer = await text(response);
  if (response.statusCode !== 200) throw new Error(`${metadata.name}: ${answer}`);
  return JSON.parse(answer).self.peers.filter((/** @type {any} */ peer) => peer.connected).length;
}

/** @type {() => Promise<any[]>} */
export const connectedPods = () =>
  waitFor('connections between all members', async () => {
    const pods = await readyPods(PODS);
    const counts = await Promise.all(pods.map(countPeers));
    return counts.every((count) => count >= PODS.length - 1) ? pods : undefined;
  });
