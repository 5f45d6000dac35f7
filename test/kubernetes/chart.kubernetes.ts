// The commands of docs/operations/kubernetes.md on a real kubelet, while clients contend for locks.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { Contenders } from './contenders.ts';
import { longestPauseMs } from './history.ts';
import { addVolumes, create, eventually, follow, get, HOME, sh } from './shell.ts';

const PODS = 'pods -l app.kubernetes.io/name=lockstep';
const KEEP_VALUES = 'image.pullPolicy=IfNotPresent';
const LIVENESS = '{.spec.containers[0].livenessProbe.exec.command[*]}';
const SURVIVOR = 'pod=lockstep-0';
let namespace: string;
let clients: Contenders;

const ofPods = async (path: string): Promise<string[]> =>
  (await get(PODS, `{.items[*]${path}}`)).split(' ');
const secrets = (): Promise<string> =>
  get('secret lockstep-ca lockstep-member', '{.items[*].data}');
const ready = (count: number): Promise<string> =>
  eventually(`[ "$(kubectl get ${PODS} | grep -c '1/1 *Running')" = ${count} ]`);
const logs = (ordinal: number, text: string): Promise<string> =>
  eventually(`kubectl logs lockstep-${ordinal} | grep '${text}'`);
const budget = (allowed: number): Promise<string> =>
  sh(
    `kubectl wait pdb/lockstep --timeout=5m --for=jsonpath={.status.disruptionsAllowed}=${allowed}`,
  );
const evict = (ordinal: number): Promise<string> =>
  create(
    { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: `lockstep-${ordinal}` } },
    `--raw /api/v1/namespaces/${namespace}/pods/lockstep-${ordinal}/eviction`,
  );
const ask = async (command: string) =>
  JSON.parse(await sh(`kubectl exec lockstep-0 -- lockstep ${command} --json`));

async function expectVoters(count: number): Promise<void> {
  await ready(count);
  const roles = (await ask('member list')).members.map(({ role }) => role).sort();
  expect(roles).toEqual(['leader', ...Array(count - 1).fill('voter')]);
}

async function startClients(read: (file: string) => Promise<Buffer> | Buffer): Promise<void> {
  const [ca, cert, key] = await Promise.all(['ca.pem', 'client.pem', 'client-key.pem'].map(read));
  const tls = { ca, cert, key, servername: `lockstep.${namespace}.svc` };
  clients = new Contenders(await get('service lockstep', '{.spec.clusterIP}'), tls);
  await clients.progress();
}

const fromSecret = async (file: string): Promise<Buffer> =>
  Buffer.from(JSON.parse(await get('secret lockstep-client-shop', '{.data}'))[file], 'base64');

/** A step under load. It must end with this many voters and no violation. */
function step(name: string, act: () => Promise<unknown>, voters = 3): void {
  it(name, async () => {
    const startMs = performance.now();
    await act();
    await expectVoters(voters);
    await clients.progress();
    expect(await clients.violations()).toEqual([]);
    const pause = (longestPauseMs(clients.writes, startMs) / 1000).toFixed(1);
    console.log(`${name}: longest pause ${pause} s; ${clients.holds.length} holds so far`);
  });
}

function inNamespace(name: string): void {
  beforeAll(async () => {
    namespace = name;
    await sh(`kubectl create namespace ${name}
      kubectl label namespace ${name} pod-security.kubernetes.io/enforce=restricted
      kubectl config set-context --current --namespace ${name}`);
  });
  afterAll(async () => {
    await clients?.stop();
    await sh(`kubectl delete namespace ${name} --timeout=10m`);
  });
}

beforeAll(async () => {
  await sh('for file in "$IMAGES"/*.tar; do ctr -n k8s.io images import "$file"; done');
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

describe('from 0.5.0', () => {
  inNamespace('released');
  const expectRunning = async (tag: string, level: number): Promise<void> => {
    expect(await ofPods('.spec.containers[0].image')).toEqual(
      Array(3).fill(`lockstep-server:${tag}`),
    );
    const levels = (await ask('status')).members.map(({ status }) => status?.featureLevel);
    expect(levels).toEqual(Array(3).fill(level));
  };

  it('install as its manual says', async () => {
    const { main } = previousBuild(RELEASES.find(({ version }) => version === '0.5.0'));
    const clone = join(main!, '../../../..');
    const manual = readFileSync(join(clone, 'docs/install.md'), 'utf8');
    const commands = /ns=default\n(.*?)```/s.exec(manual)![1]!;
    await sh(`lockstep() { node "${main}" "$@"; }; ns=${namespace}
      sed "s|registry.example.com/.*|$image:0.5.0|" ${clone}/deploy/kubernetes.yaml >released.yaml
      ${commands.replace('deploy/kubernetes.yaml', 'released.yaml')}
      lockstep init client shop`);
    await ask('tenant add shop --certificate shop');
    await startClients((file) => readFileSync(join(HOME, 'lockstep-cluster/clients/shop', file)));
    // The new manifest changes no immutable field.
    await sh('kubectl apply --dry-run=server -f deploy/kubernetes.yaml');
  });

  step('move to Helm', () => follow('--take-ownership'));
  step('upgrade', async () => {
    await follow('max-feature-level=5');
    await expectRunning('current', 5);
  });
  step('roll back', async () => {
    await follow('helm rollback');
    await expectRunning('0.5.0', 5);
  });
  step('upgrade and finalize', async () => {
    await follow('max-feature-level=5');
    await follow('upgrade finalize');
    await expectRunning('current', FEATURE_LEVEL);
  });
});

describe('the chart', () => {
  inNamespace('shop');
  const discardAll = async (): Promise<void> => {
    await sh('kubectl delete pvc/data-lockstep-{0,1,2} pod/lockstep-{0,1,2}');
    for (const ordinal of [0, 1, 2]) await logs(ordinal, 'waits to join');
  };

  /** The job continues after Helm has given up. */
  const abandon = async (value: string): Promise<void> => {
    const upgrade = sh(`helm upgrade lockstep deploy/helm/lockstep --timeout 20s \\
      --reuse-values --set ${value}`);
    await expect(upgrade).rejects.toThrow('UPGRADE FAILED: post-upgrade');
  };
  const breakSettings = (): Promise<void> => abandon('settings.no-such-flag=1');
  const expectRefusal = (reason: string): Promise<void> =>
    expect(sh(`change ${KEEP_VALUES}`)).rejects.toThrow(reason);

  it('install', async () => {
    expect(await follow('lockstep status')).toContain('leader');
    const before = [await secrets(), await ofPods('.metadata.uid')];
    await follow('tls.clients');
    expect([await secrets(), await ofPods('.metadata.uid')]).toEqual(before);
    await startClients(fromSecret);
  });

  step('turn on backups', async () => {
    const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } };
    const metadata = { name: 'backup' };
    await create({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec });
    const { publicKey } = JSON.parse(await sh('lockstep backup keygen backup.key --json'));
    // Five members must fit on a node with two cores.
    await follow('backup.to', `public_key=${publicKey}`, ',resources.requests.cpu=300m');
    await expect(follow('restore.mjs')).rejects.toThrow('lockstep-0 has data');
    await expect(follow('replace.mjs')).rejects.toThrow('lockstep-1 has data');
  });

  step('renew a certificate', async () => {
    const member = async () => JSON.parse(await get('secret lockstep-member', '{.data}'));
    await sh(`lockstep init n1=localhost --days 170 --dir expiring
      kubectl patch secret lockstep-client-shop \\
        -p '{"data":{"client.pem":"'$(base64 -w0 expiring/admin/client.pem)'"}}'`);
    const [before, expiring] = [await member(), await fromSecret('client.pem')];
    const checks = (await ofPods('.status.podIP')).map(
      (ip) => `(openssl s_client -connect ${ip}:6380 </dev/null || :) |
        (openssl x509 -noout -checkhost locks.example.com || :)`,
    );
    for (const check of checks) expect(await sh(check)).toContain('does NOT match');
    await sh("change 'tls.hosts={locks.example.com}'");
    expect(await fromSecret('client.pem')).not.toEqual(expiring);
    const after = await member();
    const changed = Object.keys(before).filter((file) => before[file] !== after[file]);
    expect(changed).toEqual(['member-key.pem', 'member.pem']);
    // The kubelet updates a changed pod's files at once, and otherwise within a minute or two.
    await sh(`kubectl annotate ${PODS} renewed=true`);
    for (const check of checks) await eventually(`${check} | grep 'does match'`);
  });

  step('evict each pod', async () => {
    for (const ordinal of [0, 1, 2]) {
      await budget(1);
      await evict(ordinal);
      await expect(evict((ordinal + 1) % 3)).rejects.toThrow('disruption budget');
      await ready(3);
    }
  });

  step('delete all pods', async () => {
    const before = await ofPods('.status.podIP');
    await sh(`kubectl delete ${PODS}`);
    await ready(3);
    expect((await ofPods('.status.podIP')).filter((ip) => before.includes(ip))).toEqual([]);
  });

  step('replace a lost volume', async () => {
    await follow('delete pvc');
    await logs(1, 'waits to join');
    await expect(evict(0)).rejects.toThrow('disruption budget');
    await follow('replace.mjs');
  });

  step('a learner allows no eviction', async () => {
    await follow('delete pvc');
    await ask('member remove lockstep-1');
    await ask('member add lockstep-1 --peer lockstep-1.lockstep-peers.shop.svc:2380');
    const uid = await get('pod lockstep-1', '{.metadata.uid}');
    await eventually(
      `kubectl get events --field-selector involvedObject.uid=${uid} | grep 'is a learner'`,
    );
    await expect(evict(0)).rejects.toThrow('disruption budget');
    await follow('replace.mjs');
  });

  step('grow to five', () => follow('replicas=5'), 5);
  step('shrink to three', async () => {
    await follow('replicas=3');
    expect(await sh('kubectl get pvc -o name')).not.toMatch(/lockstep-[34]/);
  });
  step('grow again, and shrink by a rollback', async () => {
    const { version } = JSON.parse(await sh('helm status lockstep -o json'));
    const rollBack = () => sh(`helm rollback lockstep ${version} --timeout 15m`);
    // A pod without a node does not become the one learner.
    await sh('kubectl label node node kubernetes.io/hostname=node');
    await abandon('replicas=5');
    await eventually("kubectl logs job/lockstep-setup | grep 'lockstep-3 does not wait to join'");
    await expectVoters(3);
    await sh('kubectl label node node kubernetes.io/hostname-; kubectl delete pod lockstep-{3,4}');
    await follow('replicas=5');
    await expectVoters(5);

    await follow('delete pvc');
    await expect(rollBack()).rejects.toThrow('Cannot shrink: lockstep-1 is not ready');
    expect(await get('statefulset lockstep', '{.spec.replicas}')).toBe('5');
    await clients.progress();
    await logs(1, 'waits to join');
    await follow('replace.mjs');
    await expectVoters(5);
    await rollBack();
  });

  step('a bad setting stops one pod, and its repair needs no quorum', async () => {
    const survivor = () => get('pod lockstep-0', '{.status.containerStatuses[0].containerID}');
    const before = await survivor();
    await breakSettings();
    await logs(2, 'no-such-flag');
    await clients.progress();
    await sh('kubectl delete pod lockstep-1');
    await ready(0);
    await sh(`kubectl exec lockstep-0 -- ${await get('pod lockstep-0', LIVENESS)}`);
    expect(await follow('snapshot save', SURVIVOR)).toContain('revision');
    await breakSettings();
    await eventually("kubectl logs job/lockstep-setup | grep 'all pods to start'");
    await sh('change settings.no-such-flag=null');
    expect(await survivor()).toBe(before);
  });

  step('lose all volumes, and restore', async () => {
    const lostMs = performance.now();
    await discardAll();
    const restoreMs = performance.now();
    console.log(await follow('restore.mjs'));
    // The backup is at most 10 s behind on an idle machine.
    const atRisk = clients.writes.filter(({ atMs }) => atMs > lostMs - 15_000 && atMs < restoreMs);
    const stored = await clients.stored();
    const lost = atRisk.filter(({ value }) => !stored.has(value));
    for (const write of lost) clients.excused.add(write);
    console.log(`the restore lost ${lost.length} writes`);
  });

  it('the check notices a second holder and a lost write', async () => {
    await clients.sabotage();
    await clients.progress();
    await clients.progress();
    expect((await clients.violations()).join()).toMatch(/^lost \w+,two holders/);
    await clients.stop();
  });

  const reinstall = (between = ''): Promise<string> =>
    sh(`helm get values lockstep -o yaml >values.yaml
      helm get manifest lockstep >objects.yaml
      helm uninstall lockstep --cascade foreground
      kubectl wait --for=delete --timeout=5m -f objects.yaml
      ${between}
      helm install lockstep deploy/helm/lockstep --timeout 15m -f values.yaml`);

  it('a new install continues on kept volumes', async () => {
    const before = await secrets();
    await ask('put kept yes');
    await sh(`kubectl get secret lockstep-ca lockstep-member -o yaml >secrets.yaml
      kubectl delete secret lockstep-ca`);
    await expectRefusal('lockstep-ca is missing');
    await sh(`kubectl label secret lockstep-member app.kubernetes.io/managed-by-
      cd expiring/admin
      pem=$(openssl x509 -in client.pem -signkey client-key.pem -days 0 | base64 -w0)
      kubectl patch secret lockstep-client-shop -p '{"data":{"client.pem":"'$pem'"}}'`);
    await expectRefusal('lockstep-client-shop expired');
    await sh('kubectl delete secret/lockstep-member configmap/lockstep-state');
    await expectRefusal('new CAs would lock out');
    await reinstall('kubectl create -f secrets.yaml');
    expect(await secrets()).toBe(before);
    expect(await sh('kubectl exec lockstep-0 -- lockstep get kept')).toBe('yes');
    await follow('snapshot save', SURVIVOR);
  });

  it('a new install forms no cluster on empty volumes, or beside a backup', async () => {
    const discard = 'kubectl delete pvc/data-lockstep-{0,1,2}';
    await expect(reinstall(discard)).rejects.toThrow('No member has data');
    await expectRefusal('No member has data');
    const forget = 'kubectl delete configmap/lockstep-state';
    await expect(reinstall(forget)).rejects.toThrow('No member has data');
    const forgetAll = `${forget} secret/lockstep-member`;
    await expect(reinstall(forgetAll)).rejects.toThrow('The backup holds a cluster');
    // The first restore is killed as soon as its data is in place.
    await sh(`change bootstrap=false
      kubectl exec -i lockstep-0 -- sh -ec 'cat >/tmp/last.snap
        node /scripts/restore.mjs /tmp/last.snap &
        until [ -e /var/lib/lockstep/data/identity.json ]; do kill -0 $!; sleep 0.1; done
        kill -9 $!' <lockstep-0.snap`);
    const restore = () => follow('restore.mjs /tmp/last.snap', SURVIVOR);
    expect(await restore()).toContain('Continuing the earlier restore');
    await expect(restore()).rejects.toThrow('An earlier restore may have finished');
    await expectVoters(3);
    expect(await sh('kubectl exec lockstep-2 -- lockstep get kept')).toBe('yes');
  });
});

describe('the manifest', () => {
  inNamespace('plain');

  it('forms a cluster, and a second apply changes nothing', async () => {
    await follow('kubectl apply');
    await expectVoters(3);
    const before = [await secrets(), await ofPods('.metadata.uid')];
    await follow('kubectl apply');
    expect([await secrets(), await ofPods('.metadata.uid')]).toEqual(before);
  });

  it('keeps a member off a node that has one', async () => {
    await sh('kubectl label node node kubernetes.io/hostname=node; kubectl delete pod lockstep-2');
    await eventually("kubectl get pod lockstep-2 -o json | grep 'match pod anti-affinity'");
  });
});
