import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { checkHistory, Recorder, readHistory, tell } from '../../../tools/checker/src/index.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { until } from '../../support/until.ts';
import { Stage } from '../stage.ts';
import { RedisActor } from './redis-session.ts';

/** Runs one session with the given steps. */
class Scripted extends RedisActor {
  steps = async () => {};

  protected async act() {
    await this.steps();
    throw new Error('the steps are done');
  }

  play(steps: () => Promise<void>) {
    this.steps = steps;
    return this.session().catch(() => {});
  }

  write(value: string, ...options: string[]) {
    return this.ask({ op: 'write', key: 'k', value }, async () => ({
      revision: await this.call('SET', 'k', value, 'FENCE', ...options),
    }));
  }

  read() {
    return this.ask({ op: 'read', key: 'k' }, async () => ({
      result: await this.call('GET', 'k'),
    }));
  }
}

it('records an applied write as unknown if its member stops before it learns that', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-chaos-'));
  const faulty = await FaultyCluster.start();
  const { cluster, network } = faulty;
  onTestFinished(async () => {
    await faulty.stop();
    rmSync(directory, { recursive: true });
  });
  const recorder = new Recorder(join(directory, 'history.ndjson'), 'test');
  const stage = new Stage(cluster, recorder, 1);
  const follower = await cluster.follower();
  const home = cluster.members.indexOf(follower);
  const others = [0, 1, 2].filter((index) => index !== home);
  const writer = new Scripted(stage, 'redis', 'writer', home);
  const reader = new Scripted(stage, 'redis', 'reader', others[0]);

  const writing = writer.play(async () => {
    await writer.write('refused', 'NO-SUCH-OPTION');
    await writer.write('first');
    for (const other of others) network.silence(home + 1, other + 1, other + 1);
    await writer.write('second');
  });
  await reader.play(() => until(async () => (await reader.read())?.result === 'second', 60_000));
  await follower.stop('SIGTERM');
  await writing;
  recorder.close();

  const { operations } = readHistory(recorder.path);
  const violated = checkHistory(operations).filter(({ violations }) => violations.length > 0);
  expect(violated.flatMap(tell)).toEqual([]);
  expect(operations.findLast(({ client }) => client === 'reader')).toMatchObject({
    result: 'second',
  });
  expect(operations.filter(({ client }) => client === 'writer')).toMatchObject([
    { value: 'refused', outcome: 'fail', error: 'ERR syntax error' },
    { value: 'first', outcome: 'ok' },
    { value: 'second', outcome: 'unknown' },
  ]);
});
