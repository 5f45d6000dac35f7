// Lints and renders the Helm chart. `.ci/long kubernetes` runs it.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { violations } from '../kubernetes/history.ts';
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

  it('guards a rollback to the first revision, and takes a date as the tag', () => {
    const objects = render('--set-json=image.tag=20261230');
    const { metadata, spec } = objects.find((one) => one.metadata.name === 'shop-lockstep-shrink');
    expect(metadata.annotations['helm.sh/hook']).toBe('pre-upgrade,pre-rollback');
    expect(spec.template.spec.containers[0].image).toBe('lockstep-server:20261230');
  });

  it.for([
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

it("the long check's checker finds two holders, a lower token and a lost write", () => {
  const first = { lock: 'a', token: 5, fromMs: 0, untilMs: 10 };
  const check = (token: number, fromMs: number, stored: string) =>
    violations(
      [first, { ...first, token, fromMs, untilMs: 20 }],
      [{ value: 'w', atMs: 1 }],
      new Set([stored]),
    );
  expect(check(6, 10, 'w')).toEqual([]);
  expect(check(6, 9, 'w')).toEqual(['two holders: 5 and 6']);
  expect(check(5, 10, 'w')).toEqual(['token 5 after 5']);
  expect(check(6, 10, 'x')).toEqual(['lost w']);
});
