// What the scenarios share: a namespace, its clients, and steps that are checked under their load.
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { Contenders } from './contenders.ts';
import { addVolumes, create, eventually, follow, get, sh } from './shell.ts';
import { longestPauseMs } from './writer.ts';

export const PODS = 'pods -l app.kubernetes.io/name=lockstep';
const ROUTINE_PAUSE_MS_MAX = 2000;
export let namespace: string;
export let clients: Contenders;

export const ofPods = async (path: string): Promise<string[]> =>
  (await get(PODS, `{.items[*]${path}}`)).split(' ');
export const secrets = (): Promise<string> =>
  get('secret lockstep-ca lockstep-member', '{.items[*].data}');
export const ready = (count: number): Promise<string> =>
  eventually(`[ "$(kubectl get ${PODS} | grep -cE '(1/1|2/2) *Running')" = ${count} ]`);
export const logs = (ordinal: number, text: string): Promise<string> =>
  eventually(`kubectl logs lockstep-${ordinal} | grep '${text}'`);
export const budget = (allowed: number): Promise<string> =>
  sh(
    `kubectl wait pdb/lockstep --timeout=5m --for=jsonpath={.status.disruptionsAllowed}=${allowed}`,
  );
export const evict = (ordinal: number): Promise<string> => evictPod(`lockstep-${ordinal}`);
export const evictPod = (name: string): Promise<string> =>
  create(
    { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } },
    `--raw /api/v1/namespaces/${namespace}/pods/${name}/eviction`,
  );
export const ask = async (command: string) =>
  JSON.parse(await sh(`kubectl exec lockstep-0 -- lockstep ${command} --json`));

export async function expectVoters(count: number): Promise<void> {
  await ready(count);
  const roles = (await ask('member list')).members.map(({ role }) => role).sort();
  expect(roles).toEqual(['leader', ...Array(count - 1).fill('voter')]);
}

export const fromSecret = async (file: string, secret = 'lockstep-client-shop'): Promise<Buffer> =>
  Buffer.from(JSON.parse(await get(`secret ${secret}`, '{.data}'))[file], 'base64');

export async function startClients(
  read: (file: string) => Promise<Buffer> | Buffer = fromSecret,
): Promise<void> {
  const files = ['ca.pem', 'client.pem', 'client-key.pem'];
  const [ca, cert, key] = await Promise.all(files.map((file) => read(file)));
  const host = await get('service lockstep', '{.spec.clusterIP}');
  clients = new Contenders({ host, ca, cert, key, servername: `lockstep.${namespace}.svc` });
  await clients.progress();
}

/** The job continues after Helm has given up. */
export const abandon = async (value: string): Promise<void> => {
  const upgrade = sh(`helm upgrade lockstep deploy/helm/lockstep --timeout 20s \\
      --reuse-values --set ${value}`);
  await expect(upgrade).rejects.toThrow('UPGRADE FAILED: post-upgrade');
};

/** The page's first steps. `values` are further arguments of `helm install`. */
export async function install(values = '', before = ''): Promise<void> {
  const helm = `helm() { command helm "$@" ${values}; }`;
  expect(await follow('lockstep status', `${before}\n${helm}`)).toContain('leader');
  const installed = [await secrets(), await ofPods('.metadata.uid')];
  await follow('tls.clients', before);
  expect([await secrets(), await ofPods('.metadata.uid')]).toEqual(installed);
  await startClients();
}

/** A step under load. It must end with this many voters and no violation. */
const stepWithin =
  (pauseMsMax: number) =>
  (name: string, act: () => Promise<unknown>, voters = 3): void => {
    it(name, async () => {
      const startMs = performance.now();
      await act();
      await expectVoters(voters);
      await clients.progress();
      const pauses = clients.writers.map(
        ({ protocol, writes }) => [protocol, Math.round(longestPauseMs(writes, startMs))] as const,
      );
      console.log(`${name}: longest pause in ms: ${pauses.map((one) => one.join(' ')).join(', ')}`);
      expect(await clients.violations()).toEqual([]);
      if (pauses.some(([, ms]) => ms > pauseMsMax)) slowSteps.push(name);
    });
  };
/** Reported at the end, so that one long pause does not hide the later steps. */
const slowSteps: string[] = [];
afterAll(() => expect(slowSteps, 'routine steps with a long pause').toEqual([]));

export const routine = stepWithin(ROUTINE_PAUSE_MS_MAX);
export const outage = stepWithin(Infinity);

export function inNamespace(name: string): void {
  beforeAll(async () => {
    namespace = name;
    await sh(`kubectl create namespace ${name}
      kubectl label namespace ${name} pod-security.kubernetes.io/enforce=restricted
      kubectl config set-context --current --namespace ${name}`);
    const limits = [{ type: 'Container', default: { cpu: '500m' }, defaultRequest: { cpu: '1m' } }];
    await create({ apiVersion: 'v1', kind: 'LimitRange', metadata: { name }, spec: { limits } });
  });
  afterAll(async () => {
    await clients?.stop();
    await sh(`kubectl delete statefulset,cronjob,pod --all --now`);
  });
}

beforeAll(async () => {
  await sh('for file in "$LOCKSTEP_IMAGES"/*.tar; do ctr -n k8s.io images import "$file"; done');
  await addVolumes(40, 'ReadWriteOnce');
  await addVolumes(1, 'ReadWriteMany');
  // Without this label, the anti-affinity lets all members share the one node.
  await sh('kubectl label node node kubernetes.io/hostname-');
});

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const state = await sh(`kubectl get pods,pvc; kubectl events | tail -n 15
    for pod in $(kubectl get pods -o name); do echo $pod; kubectl logs --tail 6 $pod || :; done`);
  console.log(state);
});
