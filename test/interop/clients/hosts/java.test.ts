// @module-tag search

// Java services that already have jetcd and MySQL's driver add the client, and are packed in the usual ways.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../support/directories.ts';
import { JVM_FLAGS } from '../../../support/java.ts';
import { isLong } from '../../../support/rounds.ts';
import { run } from '../../../support/tarballs.ts';
import { TOOLS } from '../../../support/tools.ts';
import { jars } from '../../drivers/runners.ts';
import { CLIENTS, useEndpoint } from './checkout.ts';

/** A version of its own, so that the test replaces no client that you have installed. */
const VERSION = '0-hosts';
const CLIENT = `lockstep:lockstep-client:${VERSION}`;
const JETCD = 'io.etcd:jetcd-core:0.8.5';
const MYSQL = 'com.mysql:mysql-connector-j:9.4.0';
const WEB = 'org.springframework.boot:spring-boot-starter-webflux';
const [BOOT_3, BOOT_4] = ['3.5.16', '4.2.0'];
const ORDERS = { first: [CLIENT, JETCD, MYSQL], last: [MYSQL, JETCD, CLIENT] };

const mvn = (project: string, ...args: string[]) => run(project, 'mvn', '-q', '-B', ...args);
const coordinates = (text: string): string =>
  text
    .split(':')
    .map((part, at) => [['groupId', 'artifactId', 'version'][at], part])
    .map(([tag, part]) => `<${tag}>${part}</${tag}>`)
    .join('');

function newProject(...classes: string[]): string {
  const project = temporaryDirectory(onTestFinished, 'java-host-');
  for (const name of classes) {
    cpSync(
      join(import.meta.dirname, `${name}.java`),
      join(project, `src/main/java/shop/${name}.java`),
    );
  }
  return project;
}

function writePom(project: string, libraries: string[], plugin: string, parent = ''): void {
  const dependencies = libraries.map((one) => `<dependency>${coordinates(one)}</dependency>`);
  const pom = `<project>
    <modelVersion>4.0.0</modelVersion>${parent}${coordinates('shop:shop:1')}
    <properties>
      <maven.compiler.release>25</maven.compiler.release>
      <start-class>shop.Service</start-class>
    </properties>
    <dependencies>${dependencies.join('')}</dependencies>
    <build><plugins><plugin>${plugin}</plugin></plugins></build>
  </project>`;
  writeFileSync(join(project, 'pom.xml'), pom);
}

describe.runIf(isLong)('a Java service', { timeout: 900_000 }, () => {
  const endpoint = useEndpoint();
  const client = temporaryDirectory(afterAll, 'java-client-');

  beforeAll(async () => {
    const filter = (path: string) => !path.endsWith('/target');
    cpSync(join(CLIENTS, 'java'), client, { recursive: true, filter });
    const pom = join(client, 'pom.xml');
    writeFileSync(pom, readFileSync(pom, 'utf8').replace(/(?<=<version>)[^<]+/, VERSION));
    await mvn(client, 'install', '-Dmaven.test.skip');
  }, 900_000);

  async function expectToWork(project: string, ...args: string[]): Promise<string> {
    const output = await run(project, 'java', ...JVM_FLAGS, ...args, endpoint());
    expect(output).toContain('jetcd has read it: true\n');
    expect(output).toContain('The driver is com.mysql.cj.jdbc.Driver\n');
    return output;
  }

  /** Runs the executable jar, and its extracted form, which images use. */
  async function expectBootToWork(project: string, jar: string): Promise<void> {
    const output = await expectToWork(project, '-jar', jar);
    expect(output).toMatch(/INFO.* lockstep +: Connected to 127/);
    await run(project, 'java', '-Djarmode=tools', '-jar', jar, 'extract', '--destination', 'image');
    await expectToWork(project, '-jar', 'image/shop-1.jar');
  }

  it("gets only the client's own packages, and SLF4J", async () => {
    const project = newProject();
    writePom(project, [CLIENT], '<artifactId>maven-jar-plugin</artifactId>');
    await mvn(
      project,
      'dependency:copy-dependencies',
      '-Dmdep.stripVersion',
      '-DoutputDirectory=lib',
    );
    expect(await run(project, 'ls', 'lib')).toBe('lockstep-client.jar\nslf4j-api.jar\n');
    const files = (await run(project, 'jar', '-tf', 'lib/lockstep-client.jar')).trim().split('\n');
    const own =
      /\/$|^(lockstep\/client|shaded\/lockstep)\/|^META-INF\/(services\/shaded\.lockstep\.|maven\/|[^/]+$)/;
    expect(files.filter((file) => !own.test(file))).toEqual([]);
  });

  it('finds a member by its name in Compose, after a name that does not resolve', async () => {
    const project = newProject();
    const program = `class Main { public static void main(String[] args) throws Exception {
      System.out.print(lockstep.client.LockstepClient.builder().endpoints(args)
        .timeout(java.time.Duration.ofMinutes(2)).connect().status().connected());
    } }`;
    writeFileSync(join(project, 'Main.java'), program);
    writeFileSync(join(project, 'hosts'), '127.0.0.1 etcd_1\n');
    const flags = [...JVM_FLAGS, '-Djdk.net.hosts.file=hosts', '-cp', jars('lockstep-java')];
    const endpoints = ['gone', endpoint().replace('127.0.0.1', 'etcd_1')];
    expect(await run(project, 'java', ...flags, 'Main.java', ...endpoints)).toBe('true');
  });

  it.for([
    [BOOT_3, 'first'],
    [BOOT_4, 'last'],
  ] as const)('on Spring Boot %s with Maven, the client %s', async ([boot, order]) => {
    const project = newProject('Plain', 'Service');
    const parent = coordinates(`org.springframework.boot:spring-boot-starter-parent:${boot}`);
    const plugin = coordinates('org.springframework.boot:spring-boot-maven-plugin');
    writePom(project, [...ORDERS[order], WEB], plugin, `<parent>${parent}</parent>`);
    await mvn(project, 'package', '-Dmaven.test.skip');
    await expectBootToWork(project, 'target/shop-1.jar');
  });

  it.for([
    [BOOT_3, 'last'],
    [BOOT_4, 'first'],
  ] as const)('on Spring Boot %s with Gradle, the client %s', async ([boot, order]) => {
    const project = newProject('Plain', 'Service');
    const settings = `pluginManagement { repositories { mavenCentral() } }\nrootProject.name = 'shop'`;
    const build = `plugins { id 'java'; id 'org.springframework.boot' version '${boot}' }
      version = '1'
      repositories { mavenCentral { content { excludeGroup 'lockstep' } }; mavenLocal() }
      springBoot { mainClass = 'shop.Service' }
      dependencies {
        implementation platform('org.springframework.boot:spring-boot-dependencies:${boot}')
        ${[...ORDERS[order], WEB].map((one) => `implementation '${one}'`).join('\n')}
      }`;
    writeFileSync(join(project, 'settings.gradle'), settings);
    writeFileSync(join(project, 'build.gradle'), build);
    await run(project, join(TOOLS, 'gradle/bin/gradle'), '-q', '--no-daemon', 'bootJar');
    await expectBootToWork(project, 'build/libs/shop-1.jar');
  });

  it.for([
    ['the client first', ORDERS.first],
    ['the client last', ORDERS.last],
    ['SLF4J 1.7', ['org.slf4j:slf4j-api:1.7.36', ...ORDERS.first]],
  ] as const)('without a framework, with %s', async ([, libraries]) => {
    const project = newProject('Plain');
    const shade = `${coordinates('org.apache.maven.plugins:maven-shade-plugin:3.6.2')}
      <configuration>
        <outputFile>all.jar</outputFile>
        <transformers>
          <transformer implementation="org.apache.maven.plugins.shade.resource.ServicesResourceTransformer"/>
        </transformers>
      </configuration>`;
    writePom(project, [...libraries], shade);
    await mvn(project, 'package', 'shade:shade', 'dependency:copy-dependencies');
    await expectToWork(project, '-cp', 'target/classes:target/dependency/*', 'shop.Plain');
    await expectToWork(project, '-cp', 'all.jar', 'shop.Plain');
  });
});
