// @module-tag release

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { readServeSettings } from '../../apps/lockstep/src/settings/sources.ts';
import { KubeApi } from '../interop/etcd/kube-api.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { isLong } from '../support/rounds.ts';
import { ROOT } from '../support/tarballs.ts';
import { testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';

const objects = parseAllDocuments(readFileSync(join(ROOT, 'deploy/kubernetes.yaml'), 'utf8')).map(
  (document) => document.toJS(),
);
const statefulSet = objects.find(({ kind }) => kind === 'StatefulSet');
const [container] = statefulSet.spec.template.spec.containers;

it.runIf(testsWith('systemd-analyze'))('systemd accepts the unit', () => {
  const unit = join(ROOT, 'deploy/lockstep.service');
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' });
  // A misspelt setting is only a warning.
  expect(stderr).not.toContain('lockstep.service');
  expect(status).toBe(0);
});

/** The container's variables and arguments, expanded as the kubelet expands them. */
function expandFor(pod: string): { env: Record<string, string>; args: string[] } {
  const env: Record<string, string> = {};
  const expand = (text: string) => text.replace(/\$\((\w+)\)/g, (all, name) => env[name] ?? all);
  const fields = { 'metadata.name': pod, 'metadata.namespace': 'default' };
  for (const { name, value, valueFrom } of container.env) {
    env[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : expand(value);
  }
  return { env, args: container.args.map(expand) };
}

it('only evictions, which the disruption budget limits, replace the pods', () => {
  const budget = objects.find(({ kind }) => kind === 'PodDisruptionBudget');
  expect(statefulSet.spec.updateStrategy).toEqual({ type: 'OnDelete' });
  expect(budget.spec).toEqual({ maxUnavailable: 1, selector: statefulSet.spec.selector });
});

it('no page or deploy file opens the admin port on all addresses without TLS', () => {
  const listed = ['ls-files', '*.md', 'deploy'];
  const files = execFileSync('git', listed, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  const everywhere = /listen[-_]admin\W+(https?:\/\/)?(0\.0\.0\.0|\[::\]):/i;
  const isProtected = (text: string) =>
    /listen[-_]admin\W+https:/i.test(text) && /admin[-_](token|names|ca)/i.test(text);
  const open = files.filter((file) =>
    readFileSync(join(ROOT, file), 'utf8')
      .split('\n\n')
      .some((paragraph) => everywhere.test(paragraph) && !isProtected(paragraph)),
  );
  expect(files).toContain('deploy/Dockerfile');
  expect(open).toEqual([]);
});

it("the image's variables leave the ports to the settings file", () => {
  const dockerfile = readFileSync(join(ROOT, 'deploy/Dockerfile'), 'utf8');
  expect(dockerfile.match(/(?<=^ENV )LOCKSTEP_\w+/gm)).toEqual([
    'LOCKSTEP_DATA_DIR',
    'LOCKSTEP_CONFIG',
  ]);
  const config = join(ROOT, /^COPY (deploy\S+)/m.exec(dockerfile)![1]);
  expect(readServeSettings({ config }, {}).settings).toMatchObject({
    'listen-redis': '0.0.0.0:6379',
    'listen-admin': '127.0.0.1:7070',
  });
});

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

    // What the setup job provides: one certificate for all members, and their list.
    const names = ['lockstep-0', 'lockstep-1', 'lockstep-2'];
    const hostOf = (name: string) => `${name}.${statefulSet.spec.serviceName}.default.svc`;
    const init = ['init', 'lockstep-member=lockstep', `--host=${names.map(hostOf)}`];
    execFileSync(process.execPath, [MAIN, ...init], { cwd: directory });
    const state = { LOCKSTEP_INITIAL_CLUSTER: names.map((n) => `${n}=${hostOf(n)}:2380`).join() };

    const startPod = (ordinal: number) => {
      const name = `${statefulSet.metadata.name}-${ordinal}`;
      const host = hostOf(name);
      const ip = `127.${1 + (process.pid % 250)}.${(process.pid >> 8) % 250}.${started.length + 1}`;
      const root = join(directory, ip);
      for (const { name: volume, secret } of statefulSet.spec.template.spec.volumes) {
        if (secret === undefined) continue;
        const { mountPath } = container.volumeMounts.find((mount) => mount.name === volume);
        const folder = join(directory, 'lockstep-cluster', secret.secretName);
        cpSync(folder, join(root, mountPath), { recursive: true });
      }
      const inPod = (text: string) =>
        text
          .replace('/etc/', `${root}/etc/`)
          .replace(container.volumeMounts[0].mountPath, join(directory, name))
          .replace('127.0.0.1', 'localhost')
          .replace('[::]', ip);
      const expanded = expandFor(name);
      const [command, ...flags] = expanded.args.map(inPod);
      expect(command).toBe('serve');
      const ports = Object.fromEntries(container.ports.map((p) => [p.name, p.containerPort]));
      const listening = expanded.args.join().match(/(?<=\[::\]:)\d+/g)!;
      expect(listening.map(Number).sort()).toEqual(Object.values(ports).sort());
      const variables = Object.entries(expanded.env).map(([key, value]) => [key, inPod(value)]);
      const env = { ...Object.fromEntries(variables), ...state, ...resolving, POD_IP: ip };
      const member = new Member(name, ports, flags, env);
      member.main = join(ROOT, 'apps/lockstep/bin/lockstep.js');
      started.push(member);
      member.start();
      const exec = ([, ...words]: string[]) =>
        promisify(execFile)(process.execPath, [MAIN, ...words], { env });
      const probe = (which) =>
        exec(which.exec.command).then(
          () => 200,
          ({ stderr }) => Number(/returned (\d+)/.exec(stderr)?.[1]),
        );
      return { member, ip, probe, exec, host };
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
        await until(
          () => pod.member.output.includes('has no data'),
          90_000,
          () => pod.member.output,
        );
      }),
    );
    const probes = [container.livenessProbe, container.readinessProbe];
    expect(await Promise.all(probes.map(pods[0].probe))).toEqual([200, 503]);
    const bootstrap = pods[0].exec(['lockstep', 'bootstrap']);
    await until(() => pods[0].member.output.includes('started'), 90_000);
    expect(await pods[0].probe(container.readinessProbe)).toBe(503);
    publish(pods);
    await bootstrap;
    for (const pod of pods) await passes(pod, container.readinessProbe);

    await pods[0].member.stop('SIGTERM');
    expect(pods[0].member.exitCode).toBe(0);
    pods[0] = startPod(0);
    publish(pods);
    for (const pod of pods) await passes(pod, container.readinessProbe);

    // `status` asks each member by its advertised name, which the admin port has to accept.
    const status = await pods[1].exec(['lockstep', 'status', '--json']);
    const answering = JSON.parse(status.stdout).members.map((member) => member.status?.name);
    expect(answering).toEqual(names);

    // A pod that has lost its volume waits, and is not ready until it votes again.
    await pods[2].member.stop('SIGTERM');
    rmSync(join(directory, 'lockstep-2'), { recursive: true });
    Object.assign(state, { LOCKSTEP_INITIAL_CLUSTER_STATE: 'existing' });
    pods[2] = startPod(2);
    publish(pods);
    const { member, exec, host } = pods[2];
    const prints = (text: RegExp) =>
      until(
        () => text.test(member.output),
        90_000,
        () => member.output,
      );
    await prints(/has no data in .* waits to join/);
    await expect(exec(['lockstep', 'bootstrap'])).rejects.toThrow('only joins');
    const change = (...words: string[]) => pods[1].exec(['lockstep', 'member', ...words]);
    await change('remove', 'lockstep-2');
    await change('add', 'lockstep-2', '--peer', `${host}:2380`);
    await prints(/is ready/);
    const readiness = () => exec(container.readinessProbe.exec.command).catch(String);
    await expect.poll(readiness, { timeout: 90_000 }).toContain('is a learner');
    await change('promote', 'lockstep-2', '--wait');
    await passes(pods[2], container.readinessProbe);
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
