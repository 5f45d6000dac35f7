// Installs each file of a release outside the clone, and uses it once.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { buildahIn } from '../../scripts/image.js';
import { buildMavenProject } from '../interop/clients/maven-project.ts';
import { KubeApi } from '../interop/etcd/kube-api.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { installInto, ROOT, run } from '../support/tarballs.ts';

const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));

const DRAFT = join(ROOT, 'release/draft');
const VERSION: string = readJson(ROOT, 'package.json').version;
const SERVER = join(DRAFT, `lockstep-server-${VERSION}`);

const directory = mkdtempSync(join(tmpdir(), 'lockstep-release-'));
const installed = join(directory, 'server/node_modules');
const main = join(installed, '.bin/lockstep');
let cluster: Cluster;

beforeAll(async () => {
  await installInto(join(directory, 'server'), '--offline', `${SERVER}.tgz`);
  cluster = await Cluster.start(1, [], { main });
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('every file has a checksum that matches', async () => {
  const files = readdirSync(DRAFT).filter((name) => name !== 'SHA256SUMS');
  expect(await run(DRAFT, 'env', 'LC_ALL=C', 'sha256sum', '--check', 'SHA256SUMS')).toBe(
    files.map((name) => `${name}: OK\n`).join(''),
  );
});

it("the manual has this version's changelog", async () => {
  const archive = `lockstep-manual-${VERSION}.tar.gz`;
  const page = await run(DRAFT, 'tar', '-xzOf', archive, './CHANGELOG.html');
  expect(page).toContain(`>${VERSION} <a class="header-anchor"`);
});

it('the server leads, and reports the version', async () => {
  expect(await run(directory, main, '--version')).toBe(`${VERSION}\n`);
  const status = await cluster.members[0]!.status();
  expect(status?.self).toMatchObject({ role: 'leader', version: VERSION });
});

it('the SBOM lists exactly the packages in the server, its bundle and its console', () => {
  const idOf = (...folder: string[]): string => {
    const { name, version } = readJson(...folder, 'package.json');
    return `${name}@${version}`;
  };
  const packagesOf = (files: string[]): string[] => [
    ...new Set(files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/@]+/.exec(file) ?? [])),
  ];
  const dist = join(installed, 'lockstep-server/dist');
  const app = join(dist, 'node_modules/lockstep/dist');
  const copied = packagesOf(readdirSync(dist, { recursive: true, encoding: 'utf8' }));
  const sources: string[] = readJson(app, 'bundle/origins.json').files;
  // The bundle's stubs for the packages outside it have code as their names.
  const bundled = packagesOf(sources.filter((file) => !file.includes('__mainUrl')));
  const licences = readdirSync(join(app, 'console/licenses'), { recursive: true });
  const inConsole = packagesOf(licences.map((file) => `node_modules/${file}`));
  const found = new Set([
    ...copied.map((folder) => idOf(dist, folder)),
    ...[...bundled, ...inConsole].map((folder) => idOf(ROOT, folder)),
    idOf(ROOT, 'apps/console'),
  ]);
  const { metadata, components } = readJson(`${SERVER}.cdx.json`);
  expect(metadata.component).toMatchObject({ name: 'lockstep-server', version: VERSION });
  expect(components.map(({ name, version }) => `${name}@${version}`)).toEqual([...found].sort());
});

it('every library loads, and the client takes a lock from the server', async () => {
  const project = join(directory, 'libraries');
  const libraries = readdirSync(join(ROOT, 'packages'));
  const tarballs = libraries.map((library) => join(DRAFT, `lockstep-${library}-${VERSION}.tgz`));
  await installInto(project, ...tarballs);
  const imports = libraries.flatMap((library) => {
    const { name, exports } = readJson(project, 'node_modules/@lockstep', library, 'package.json');
    return Object.keys(exports).map((path) => `import '${name}${path.slice(1)}';`);
  });
  const program = `${imports.join('')}
    import { connect } from '@lockstep/client';
    const client = await connect({ endpoints: '127.0.0.1:${cluster.members[0]!.ports.etcd}' });
    console.log((await client.lock('job')).token > 0, await client.tryLock('job'));
    await client.close();`;
  const output = await run(project, process.execPath, '--input-type=module', '-e', program);
  expect(output).toBe('true null\n');
});

it('the wheel installs, and takes a lock from the server', async () => {
  const wheel = join(DRAFT, `lockstep_client-${VERSION}-py3-none-any.whl`);
  await run(directory, 'python3', '-m', 'venv', 'venv');
  await run(directory, 'venv/bin/pip', 'install', '--disable-pip-version-check', wheel);
  const program = `import lockstep
with lockstep.connect("127.0.0.1:${cluster.members[0]!.ports.etcd}").lock("job") as hold:
    print(hold.token > 0)`;
  expect(await run(directory, 'venv/bin/python', '-c', program)).toBe('True\n');
});

it('the Go module builds, and takes a lock from the server', async () => {
  const project = join(directory, 'go');
  mkdirSync(project);
  const program = `package main
    import ("context"; "fmt"; "lockstep.invalid/lockstep")
    func main() {
      endpoints := []string{"127.0.0.1:${cluster.members[0]!.ports.etcd}"}
      client, err := lockstep.Connect(context.Background(), lockstep.Options{Endpoints: endpoints})
      if err != nil { panic(err) }
      hold, err := client.Lock(context.Background(), "go")
      fmt.Println(err == nil && hold.Token() > 0, hold.Release())
    }`;
  writeFileSync(join(project, 'main.go'), program);
  await run(directory, 'tar', '-xzf', join(DRAFT, `lockstep-go-${VERSION}.tar.gz`));
  const script = `go mod init shop
    go mod edit -replace lockstep.invalid/lockstep=../lockstep-go-${VERSION}
    go mod tidy
    CGO_ENABLED=0 go run -trimpath .`;
  expect(await run(project, 'sh', '-ec', script)).toBe('true <nil>\n');
});

it('the jar installs, and takes a lock from the server', async () => {
  const [project, files] = [join(directory, 'java'), join(DRAFT, `lockstep-client-${VERSION}`)];
  mkdirSync(join(project, 'src/main/java'), { recursive: true });
  const program = `public class Main {
    public static void main(String[] args) throws Exception {
      var builder = lockstep.client.LockstepClient.builder();
      try (var client = builder.endpoints("127.0.0.1:${cluster.members[0]!.ports.etcd}").connect();
          var hold = client.lock("java")) {
        System.out.println(hold.token() > 0);
      }
    }
  }`;
  writeFileSync(join(project, 'src/main/java/Main.java'), program);
  const install = ['install:install-file', `-Dfile=${files}.jar`, `-DpomFile=${files}.pom`];
  await run(project, 'mvn', '-q', '-B', ...install);
  const dependency = `<dependency><groupId>lockstep</groupId>
    <artifactId>lockstep-client</artifactId><version>${VERSION}</version></dependency>`;
  const [java, ...args] = await buildMavenProject(project, dependency, 'Main');
  expect(await run(project, java!, ...args)).toBe('true\n');
});

it("the image's command stores a key as its own user, and stops cleanly", async () => {
  const buildah = buildahIn(directory);
  onTestFinished(async () => void (await buildah('rmi', '--all', '--force')));
  const container = await buildah('from', '--quiet', `docker-archive:${SERVER}.image.tar`);
  const { FromImage, Docker } = JSON.parse(await buildah('inspect', container));
  expect(FromImage.split('/').at(-1)).toBe(`lockstep-server:${VERSION}`);
  // A chroot shares the host's network, so the image's public ports stay closed.
  const admin = `127.0.0.1:${await freePort()}`;
  const serve = [
    ...[...Docker.config.Entrypoint, ...Docker.config.Cmd],
    ...['etcd', 'zookeeper', 'redis'].map((name) => `--listen-${name} none`),
    `--listen-peer 127.0.0.1:0 --listen-admin ${admin}`,
  ];
  const script = `id -u; lockstep --version
    timeout --foreground 600 ${serve.join(' ')} >&2 &
    trap 'kill $!; wait $!' EXIT
    until lockstep put greeting hello --admin ${admin} >&2; do kill -0 $!; sleep 1; done
    lockstep get greeting --admin ${admin}`;
  const output = await buildah('run', '--isolation=chroot', container, 'sh', '-ec', script);
  expect(output).toBe(`1000\n${VERSION}\nhello`);
});

// The installed server is this API server's etcd. No pod starts, because there is no node.
it('the chart installs into a Kubernetes API server, and names the image', async () => {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const api = await KubeApi.start(authority, [cluster.members[0]!.ports.etcd]);
  onTestFinished(() => api.stop());
  const flags = ['--kubeconfig=/dev/null', `--kube-ca-file=${authority.ca}`, ...api.helmFlags];
  const helm = (...args: string[]): Promise<string> =>
    run(directory, 'helm', ...flags, '--namespace=default', ...args);
  await helm('install', 'lockstep', join(DRAFT, `lockstep-${VERSION}.tgz`), '--no-hooks');
  expect(JSON.parse(await helm('list', '-o', 'json'))).toMatchObject([
    { status: 'deployed', chart: `lockstep-${VERSION}`, app_version: VERSION },
  ]);
  const { body } = await api.ask('GET', '/apis/apps/v1/namespaces/default/statefulsets/lockstep');
  expect(body).toHaveProperty(
    'spec.template.spec.containers.0.image',
    `lockstep-server:${VERSION}`,
  );
});
