import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { KubeApi } from '../interop/etcd/kube-api.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { isLong } from '../support/rounds.ts';
import { ROOT } from '../support/tarballs.ts';
import { which } from '../support/tools.ts';
import { until } from '../support/until.ts';

const objects = parseAllDocuments(readFileSync(join(ROOT, 'deploy/kubernetes.yaml'), 'utf8')).map(
  (document) => document.toJS(),
);
const statefulSet = objects.find(({ kind }) => kind === 'StatefulSet');
const [container] = statefulSet.spec.template.spec.containers;

it.skipIf(which('systemd-analyze') === undefined)('systemd accepts the unit', () => {
  const unit = join(ROOT, 'deploy/lockstep.service');
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' });
  // A misspelt setting is only a warning.
  expect(stderr).not.toContain('lockstep.service');
  expect(status).toBe(0);
});

/** The container's variables and arguments, expanded as the kubelet expands them. */
function expandFor(pod: string): { env: Record<string, string>; args: string[] } {
  const fields = { 'metadata.name': pod, 'metadata.namespace': 'shop' };
  const env: Record<string, string> = {};
  const expand = (text: string) => text.replace(/\$\((\w+)\)/g, (all, name) => env[name] ?? all);
  for (const { name, value, valueFrom } of container.env) {
    env[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : expand(value);
  }
  return { env, args: container.args.map(expand) };
}

// Each pod is a loopback address of its own, which only Linux offers without setup.
it.runIf(process.platform === 'linux')(
  "the StatefulSet's arguments form a cluster, though names resolve late and addresses change",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-pods-'));
    const dnsFile = join(directory, 'dns.json');
    const preload = pathToFileURL(join(ROOT, 'test/support/cluster-dns.js'));
    const resolving = { CLUSTER_DNS: dnsFile, NODE_OPTIONS: `--import=${preload}` };
    const started: Member[] = [];
    onTestFinished(async () => {
      await Promise.all(started.map((member) => member.stop()));
      rmSync(directory, { recursive: true, force: true });
    });

    const startPod = (ordinal: number) => {
      const name = `${statefulSet.metadata.name}-${ordinal}`;
      const ip = `127.${1 + (process.pid % 250)}.${(process.pid >> 8) % 250}.${started.length + 1}`;
      const { env, args } = expandFor(name);
      const [command, ...flags] = args.map((arg) =>
        arg
          .replace('0.0.0.0', ip)
          .replace(container.volumeMounts[0].mountPath, join(directory, name)),
      );
      expect(command).toBe('serve');
      const ports = Object.fromEntries(container.ports.map((p) => [p.name, p.containerPort]));
      const member = new Member(name, ports, flags, { ...env, ...resolving });
      member.main = join(ROOT, 'apps/lockstep/bin/lockstep.js');
      started.push(member);
      member.start();
      const probe = async ({ httpGet }) => {
        const url = `http://${ip}:${ports[httpGet.port]}${httpGet.path}`;
        return (await fetch(url).catch(() => undefined))?.status;
      };
      return { member, ip, probe, host: `${name}.${statefulSet.spec.serviceName}.shop.svc` };
    };
    type Pod = ReturnType<typeof startPod>;
    const publish = (pods: Pod[]) => {
      const records = Object.fromEntries(pods.map(({ host, ip }) => [host, ip]));
      writeFileSync(`${dnsFile}.new`, JSON.stringify(records));
      renameSync(`${dnsFile}.new`, dnsFile);
    };
    const passes = ({ probe, member }: Pod, which: object) =>
      until(
        async () => (await probe(which)) === 200,
        90_000,
        () => member.output,
      );

    publish([]);
    const pods = Array.from({ length: statefulSet.spec.replicas }, (_, i) => startPod(i));
    await Promise.all(
      pods.map(async (pod) => {
        await passes(pod, container.startupProbe);
        await until(
          () => pod.member.output.includes('started'),
          90_000,
          () => pod.member.output,
        );
        expect(await pod.probe(container.readinessProbe)).toBe(503);
        expect(await pod.probe(container.livenessProbe)).toBe(200);
      }),
    );
    publish(pods);
    for (const pod of pods) await passes(pod, container.readinessProbe);

    await pods[0].member.stop('SIGTERM');
    expect(pods[0].member.exitCode).toBe(0);
    pods[0] = startPod(0);
    publish(pods);
    for (const pod of pods) await passes(pod, container.readinessProbe);

    // `status` asks each member by its advertised name, which the admin port has to accept.
    const status = spawnSync(
      process.execPath,
      [MAIN, 'status', '--json', '--admin', `${pods[1].host}:7070`],
      {
        env: resolving,
        encoding: 'utf8',
      },
    );
    const names = JSON.parse(status.stdout).members.map((member) => member.status?.name);
    expect(names).toEqual(['lockstep-0', 'lockstep-1', 'lockstep-2']);
  },
);

it.runIf(isLong)('kube-apiserver accepts the objects, and the pod as restricted', async () => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  const authority = new TestAuthority();
  onTestFinished(() => rmSync(authority.directory, { recursive: true, force: true }));
  const api = await KubeApi.start(authority, [cluster.members[0].ports.etcd]);
  onTestFinished(() => api.stop());
  const create = (object, scope = 'namespaces/shop/') => {
    const group = object.apiVersion === 'v1' ? 'api/v1' : `apis/${object.apiVersion}`;
    const path = `/${group}/${scope}${object.kind.toLowerCase()}s?fieldValidation=Strict`;
    return api.ask('POST', path, object);
  };

  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop', labels } }, '');
  await create({ apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } });
  // No controller runs here, so the test makes the pod and the claim that one would make.
  const { template, volumeClaimTemplates } = statefulSet.spec;
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', ...volumeClaimTemplates[0] };
  const { name } = claim.metadata;
  const volumes = [...template.spec.volumes, { name, persistentVolumeClaim: { claimName: name } }];
  const podWith = (spec: object) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { generateName: 'lockstep-', ...template.metadata },
    spec: { ...template.spec, volumes, ...spec },
  });
  for (const object of [...objects, claim, podWith({})]) {
    const { status, body } = await create(object);
    expect(status, JSON.stringify(body)).toBe(201);
  }
  expect((await create(podWith({ afinity: {} }))).status).toBe(400);
  expect((await create(podWith({ securityContext: {} }))).status).toBe(403);
});
