// Lints and renders the Helm chart. `.ci/long kubernetes` runs it.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { temporaryDirectory } from '../support/directories.ts';
import { ROOT } from '../support/tarballs.ts';
import { TOOLS, testsWith } from '../support/tools.ts';

const CHART = 'deploy/helm/lockstep';
const HELM = join(TOOLS, 'helm/bin');
const ALL_OPTIONS = [
  'replicas=5,antiAffinity=preferred,serviceMonitor.enabled=true,alerts.enabled=true',
  'backup.to=s3://b/p,backup.encryptTo={age1a,age1b},backup.existingSecret=s3',
  'tls.clients={pay},nodeSelector.disk=ssd,podAnnotations.a=b,storage.className=fast',
  'settings.initial-auth=false,serviceAccountName=backup,imagePullSecrets[0].name=pull',
].join();

const read = (path: string) => parse(readFileSync(join(ROOT, path), 'utf8'));
const env = { ...process.env, PATH: HELM + delimiter + process.env.PATH };
const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: ROOT, env, encoding: 'utf8', stdio: 'pipe' });
const render = (...flags: string[]) =>
  parseAllDocuments(run('helm', 'template', 'shop', CHART, ...flags)).map((one) => one.toJS());
const podsOf = (objects: ReturnType<typeof render>) =>
  objects.flatMap(({ spec }) => (spec?.jobTemplate?.spec ?? spec)?.template ?? []);
const hookOf = ({ metadata }): string | undefined => metadata.annotations?.['helm.sh/hook'];
const OWN_SECRETS = 'tls.existingSecret=members,tls.clientCaSecret=clients';

describe.runIf(existsSync(HELM) || testsWith('helm'))('the chart', () => {
  it("passes the linter, and has the server's version", () => {
    expect(run('helm', 'lint', '--strict', CHART, '--set', ALL_OPTIONS)).toContain(' 0 chart(s)');
    const { version } = read('package.json');
    expect(read(`${CHART}/Chart.yaml`)).toMatchObject({ version, appVersion: version });
  });

  it('is the source of the manifest', () => {
    expect(() => run(process.execPath, 'deploy/helm/generate.js', '--check')).not.toThrow();
  });

  it('renders its options, and no Secret', () => {
    const objects = render('--set', ALL_OPTIONS, '--set-json=settings.quota-backend-bytes=4e9');
    const of = (wanted: string) => objects.find(({ kind }) => kind === wanted);
    expect(of('Secret')).toBeUndefined();
    expect(of('PrometheusRule').spec).toEqual(read('deploy/prometheus/alerts.yaml'));
    const { selector, endpoints } = of('ServiceMonitor').spec;
    const peers = objects.find(({ metadata }) => metadata.name === 'shop-lockstep-peers');
    expect(peers.metadata.labels).toEqual(selector.matchLabels);
    expect(of('Role').rules[0].resourceNames).toContain(endpoints[0].tlsConfig.keySecret.name);
    const [{ args, envFrom }] = of('StatefulSet').spec.template.spec.containers;
    expect(envFrom).toContainEqual({ secretRef: { name: 's3' } });
    expect(args).toContain('--backup-encrypt-to=age1a,age1b');
    expect(args).toContain('--quota-backend-bytes=4000000000');
    expect(args).toContain('--initial-auth=false');
  });

  it('allows four-letter words without a flag, so that the image can be rolled back', () => {
    const memberOf = (...flags: string[]) => podsOf(render(...flags))[0].spec.containers[0];
    const { args, env } = memberOf('--set', 'zookeeperWords={stat,envi}');
    expect(env).toContainEqual({ name: 'LOCKSTEP_ZOOKEEPER_WORDS', value: 'stat,envi' });
    expect(args).toEqual(memberOf().args);
  });

  it('guards a rollback to the first revision, and takes a date as the tag', () => {
    const objects = render('--set-json=image.tag=20261230');
    const { metadata, spec } = objects.find(
      (one) => one.kind === 'Job' && one.metadata.name === 'shop-lockstep-shrink',
    );
    expect(metadata.annotations['helm.sh/hook']).toBe('pre-upgrade,pre-rollback');
    expect(spec.template.spec.containers[0].image).toBe('lockstep-server:20261230');
  });

  it("gives every pod what a namespace's policies can demand", () => {
    const values = [
      'commonLabels.team=a,podLabels.mesh=off,jobs.podLabels.mesh=off,runtimeClassName=safe',
      'podAnnotations.a=b,jobs.podAnnotations.a=b,resources.limits.cpu=1,jobs.resources.limits.cpu=1',
      'podSecurityContext.runAsUser=1000680000,podSecurityContext.runAsGroup=,nodeAffinity.a=b',
      'containerSecurityContext.privileged=false,topologySpreadConstraints[0].maxSkew=1',
      'serviceMonitor.enabled=true,alerts.enabled=true',
    ];
    const objects = render('--set', values.join());
    for (const { metadata } of objects) expect(metadata.labels.team).toBe('a');
    const pods = podsOf(objects);
    expect(pods.map(({ metadata }) => metadata.labels['app.kubernetes.io/name'])).toEqual(
      ['', '-renew', '-setup', '-shrink'].map((suffix) => `shop-lockstep${suffix}`),
    );
    for (const { metadata, spec } of pods) {
      expect(metadata).toMatchObject({
        labels: { team: 'a', mesh: 'off' },
        annotations: { a: 'b' },
      });
      expect(spec).toMatchObject({
        runtimeClassName: 'safe',
        affinity: { nodeAffinity: { a: 'b' } },
        securityContext: { runAsUser: 1000680000, fsGroup: 1000, runAsNonRoot: true },
      });
      expect(spec.securityContext).not.toHaveProperty('runAsGroup');
      expect(spec.containers[0]).toMatchObject({
        securityContext: { privileged: false, readOnlyRootFilesystem: true },
        resources: { limits: { cpu: 1, memory: expect.any(String) } },
      });
    }
    const labelSelector = objects.find(({ kind }) => kind === 'StatefulSet').spec.selector;
    expect(pods[0].spec.topologySpreadConstraints).toEqual([{ maxSkew: 1, labelSelector }]);
  });

  it('lets OpenShift choose the user', () => {
    const pods = JSON.stringify(podsOf(render('--api-versions=security.openshift.io/v1')));
    expect(pods).toContain('"runAsNonRoot":true');
    expect(pods).not.toMatch(/"(runAsUser|runAsGroup|fsGroup)"/);
  });

  it.for([
    ['jobs.printLogs=true', 'hook-output-log-policy'],
    ['ipv4Only=true', '0.0.0.0'],
  ])('only with %s renders %s', ([value, text]) => {
    expect(JSON.stringify(render())).not.toContain(text);
    expect(JSON.stringify(render('--set', value!))).toContain(text);
  });

  it.for(['tls.hosts={a.example}', 'tls.clusterDomain=a.example'])(
    'shows %s to Argo CD, and restarts no member',
    (value) => {
      const before = JSON.stringify(render());
      const changed = render('--set', value).filter(
        (one) => !hookOf(one) && !before.includes(JSON.stringify(one)),
      );
      expect(changed.map(({ kind }) => kind)).toEqual(['CronJob']);
    },
  );

  it('needs no ordinary object before an upgrade, which may add it to a release', () => {
    const early = render('--set=enabled=true').filter((one) =>
      hookOf(one)?.includes('pre-upgrade'),
    );
    const [{ spec }] = podsOf(early);
    expect(early.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).toEqual(
      ['ServiceAccount', 'Role', 'RoleBinding', 'Job'].map(
        (kind) => `${kind} ${spec.serviceAccountName}`,
      ),
    );
    expect(spec.volumes.filter((one) => !one.emptyDir && !one.configMap?.optional)).toEqual([]);
  });

  it("mounts the user's Secrets, and renews nothing", () => {
    const objects = render('--set', `${OWN_SECRETS},serviceMonitor.enabled=true`);
    expect(objects.map(({ kind }) => kind)).not.toContain('CronJob');
    const { volumes, containers } = podsOf(objects)[0].spec;
    const { sources } = volumes.find(({ name }) => name === 'member').projected;
    const mounted = sources.flatMap(({ secret }) => secret.items.map(({ path }) => path));
    expect(new Set(mounted)).toEqual(
      new Set(containers[0].args.join().match(/(?<=\/etc\/member\/)[^,]+/g)),
    );
    expect(containers[0].args).toContain(
      '--peer-cert-allowed-hostname=shop-lockstep.$(NAMESPACE).svc',
    );
    const [{ tlsConfig }] = objects.find(({ kind }) => kind === 'ServiceMonitor').spec.endpoints;
    expect(tlsConfig.ca.secret).toEqual({ name: 'members', key: 'ca.crt' });
  });

  it("renders the same from the required values alone, as with 0.6.0's and --reuse-values", () => {
    const copy = temporaryDirectory(onTestFinished, 'lockstep-chart-');
    cpSync(join(ROOT, CHART), copy, { recursive: true });
    const values = read(`${CHART}/values.yaml`);
    const { required } = read(`${CHART}/values.schema.json`);
    expect(required, 'a value that 0.6.0 lacks must be optional').toHaveLength(17);
    const released = Object.fromEntries(required.map((key) => [key, values[key]]));
    released.tls = { clients: [], hosts: [], clusterDomain: 'cluster.local' };
    writeFileSync(join(copy, 'values.yaml'), JSON.stringify(released));
    expect(run('helm', 'template', 'shop', copy)).toBe(run('helm', 'template', 'shop', CHART));
  });

  it.for([
    ['tls.existingSecret=members', 'set both'],
    [`${OWN_SECRETS},tls.clients={pay}`, 'remove tls.clients'],
    [`${OWN_SECRETS},tls.existingSecret=shop-lockstep-member`, 'another name'],
    ['jobs.podLabels.app\\.kubernetes\\.io/name=a', 'remove that label'],
    ['replicas=4', 'replicas'],
    ['replica=5', 'replica'],
    ['tls.clients={admin}', 'clients'],
    ['backup.to=/mnt/backup', 'existingClaim'],
    ['backup.existingSecret=s3', 'set backup.to'],
    ['settings.manual-bootstrap=false', 'sets manual-bootstrap itself'],
  ])('refuses %s', ([value, reason]) => {
    expect(() => render('--set', value!)).toThrow(new RegExp(`\nError:.*${reason}`, 's'));
  });
});
