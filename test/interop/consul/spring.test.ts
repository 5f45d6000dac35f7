// @module-tag search

// Spring Cloud Consul Config with default settings. It polls four prefixes in turn, once a second,
// each with a wait of 55 s. Three of them are empty here, as in most programs.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { JVM_FLAGS } from '../../support/java.ts';
import { freePort } from '../../support/ports.ts';
import { Relay, splice } from '../../support/relay.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
import { Command } from './command.ts';
import { ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const JARS = join(TOOLS, 'spring-consul');
const SOURCE = fileURLToPath(new URL('./clients/spring/ConfigClient.java', import.meta.url));
/** A change that comes sooner than Spring's wait has waited at no empty prefix. */
const PATIENCE_MS = 40_000;

/** A cluster, and a way to start the program at the same port of several hosts. */
async function stage() {
  const classes = mkdtempSync(join(tmpdir(), 'lockstep-spring-'));
  const ours = await ConsulCluster.start(3);
  onTestFinished(() => {
    rmSync(classes, { recursive: true, force: true });
    return ours.stop();
  });
  const classPath = ['-cp', `${classes}:${JARS}/*`];
  await new Command(['javac', ...classPath, '-d', classes, SOURCE], {}).succeeds();
  const port = await freePort();

  async function start(host: string, properties: readonly string[]): Promise<Command> {
    // The member must see each instance at the address of its own host.
    const member = Number((await ours.followerAddress()).split(':')[1]);
    const relay = await Relay.open((client) =>
      splice(client, connect({ host: '127.0.0.1', port: member, localAddress: host })),
    );
    onTestFinished(() => relay.close());
    const settings = [
      'spring.application.name=shop',
      `spring.config.import=consul:${relay.address}`,
      'spring.cloud.consul.host=127.0.0.1',
      `spring.cloud.consul.port=${relay.port}`,
      `server.address=${host}`,
      `server.port=${port}`,
      `spring.cloud.consul.discovery.hostname=${host}`,
      ...properties,
    ].map((one) => `--${one}`);
    const line = ['java', ...JVM_FLAGS, ...classPath, 'example.ConfigClient', ...settings];
    const spring = new Command(line, { env: clientEnvironment() });
    await spring.prints('The program is ready');
    return spring;
  }
  return { ours, port, start };
}

it.runIf(isLong && testsWithFile(JARS))(
  'a Spring configuration client sees each change, and is UP',
  async () => {
    const { ours, port, start } = await stage();
    const put = (body: string) =>
      fetch(`http://${ours.address}/v1/kv/config/shop/greeting`, { method: 'PUT', body });
    await put('0');

    const spring = await start('127.0.0.1', ['spring.cloud.consul.discovery.enabled=false']);
    const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
    expect(await get('greeting')).toBe('0');

    const tookMs: number[] = [];
    for (const value of ['1', '2', '3', '4', '5']) {
      const writtenAt = performance.now();
      expect((await put(value)).status).toBe(200);
      const isSeen = async () => (await get('greeting')) === value;
      await until(isSeen, PATIENCE_MS, () => spring.output);
      tookMs.push(Math.round(performance.now() - writtenAt));
    }
    console.log(`Spring saw the changes after ${tookMs.join(', ')} ms`);
    expect(JSON.parse(await get('actuator/health'))).toMatchObject({ status: 'UP' });
    expect(spring.output).not.toMatch(/WARN.*consul/i);
  },
  240_000,
);

it.runIf(isLong && testsWithFile(JARS))(
  'with the documented properties, Spring finds the instances of all hosts, and no dead one',
  async () => {
    const page = readFileSync(
      new URL('../../../docs/compatibility/consul.md', import.meta.url),
      'utf8',
    );
    const documented = /```properties\n(.*?)\n```/s.exec(page)![1]!.split('\n');
    const properties = [...documented, 'spring.cloud.consul.discovery.heartbeat.ttl=10s'];
    const { port, start } = await stage();
    const first = await start('127.0.0.2', properties);
    await start('127.0.0.3', properties);
    const hosts = async () => (await fetch(`http://127.0.0.3:${port}/hosts`)).json();
    const patiently = { timeout: PATIENCE_MS, interval: 500 };
    await expect.poll(hosts, patiently).toEqual(['127.0.0.2', '127.0.0.3']);
    first.process.kill('SIGKILL');
    await expect.poll(hosts, patiently).toEqual(['127.0.0.3']);
  },
  240_000,
);
