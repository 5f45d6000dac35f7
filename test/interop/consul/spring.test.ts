// Spring Cloud Consul Config with default settings. It polls four prefixes in turn, once a second,
// each with a wait of 55 s. Three of them are empty here, as in most programs.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { JVM_FLAGS } from '../../support/java.ts';
import { freePort } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { TOOLS } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
import { Command } from './command.ts';
import { ConsulCluster, clientEnvironment, testsWithFile } from './servers.ts';

const JARS = join(TOOLS, 'spring-consul');
const SOURCE = fileURLToPath(new URL('./clients/spring/ConfigClient.java', import.meta.url));
/** A change that comes sooner than Spring's wait has waited at no empty prefix. */
const PATIENCE_MS = 40_000;

it.runIf(isLong && testsWithFile(JARS))(
  'a Spring configuration client sees each change, and is UP',
  async () => {
    const classes = mkdtempSync(join(tmpdir(), 'lockstep-spring-'));
    const ours = await ConsulCluster.start(3);
    onTestFinished(() => {
      rmSync(classes, { recursive: true, force: true });
      return ours.stop();
    });
    const put = (body: string) =>
      fetch(`http://${ours.address}/v1/kv/config/shop/greeting`, { method: 'PUT', body });
    await put('0');

    const classPath = ['-cp', `${classes}:${JARS}/*`];
    await new Command(['javac', ...classPath, '-d', classes, SOURCE], {}).succeeds();
    const port = await freePort();
    const settings = [
      '--spring.application.name=shop',
      `--spring.config.import=consul:${await ours.followerAddress()}`,
      '--server.address=127.0.0.1',
      `--server.port=${port}`,
    ];
    const line = ['java', ...JVM_FLAGS, ...classPath, 'example.ConfigClient', ...settings];
    const spring = new Command(line, { env: clientEnvironment() });
    await spring.prints('Started ConfigClient');
    const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
    expect(await get('greeting')).toBe('0');

    const tookMs: number[] = [];
    for (const value of ['1', '2', '3', '4', '5']) {
      const writtenAt = performance.now();
      await put(value);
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
