import { encodeRaiseFeatureLevel, encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { beforeEach, describe, expect, test } from 'vitest';
import { reportFigure } from '../../../test/support/figures.ts';
import { enforceQuota } from '../src/state/quotas.ts';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body, readStat } from './frames.ts';
import { type Client, ServerWorld } from './server-world.ts';

const PLACE = '/zookeeper/quota/q';

let world: ServerWorld;
let client: Client;

/** What `setquota` does: the nodes of a quota, as every client makes them. */
function setQuota(place: string, limits: string): void {
  client.create(place);
  client.create(`${place}/zookeeper_limits`, limits);
  client.create(`${place}/zookeeper_stats`, 'count=0,bytes=0');
}

beforeEach(() => {
  world = new ServerWorld();
  world.replica.submit(encodeRaiseFeatureLevel(2));
  world.replica.submit(encodeSetOption(enforceQuota.name, true));
  client = world.connect();
  client.create('/q', '12345');
  client.create('/q/a', '123');
  setQuota(PLACE, 'count=3,bytes=-1=;byteHardLimit=20;countHardLimit=4');
});

function usage(place = PLACE): string {
  const reply = client.ask(OpCode.GetData, body.read(`${place}/zookeeper_stats`));
  const text = Buffer.from(reply.body.buffer() ?? []).toString();
  const { version, dataLength } = readStat(reply.body);
  expect([version, dataLength]).toEqual([0, text.length]);
  return text;
}

const create = (path: string, data: string) =>
  client.ask(OpCode.Create, body.create(path, data)).error;
const setData = (path: string, data: string, version = -1) =>
  client.ask(OpCode.SetData, body.setData(path, data, version)).error;

describe('a quota', () => {
  test('starts with what is there and follows every change', () => {
    expect(usage()).toBe('count=2,bytes=8');
    create('/q/b', '1');
    setData('/q/a', '');
    expect(usage()).toBe('count=3,bytes=6');
    client.ask(OpCode.Delete, body.version('/q/b'));
    expect(usage()).toBe('count=2,bytes=5');
  });

  test('counts ephemeral nodes until their session ends', () => {
    const other = world.connect();
    other.create('/q/mine', 'xyz', 1);
    expect(usage()).toBe('count=3,bytes=11');
    other.ask(OpCode.CloseSession);
    expect(usage()).toBe('count=2,bytes=8');
  });

  test('refuses what would exceed its hard limits, and lets everything shrink', () => {
    create('/q/b', '1');
    create('/q/c', '1');
    expect(create('/q/d', '1')).toBe(ErrorCode.QuotaExceeded);
    expect(setData('/q/b', 'x'.repeat(11))).toBe(0);
    expect(usage()).toBe('count=4,bytes=20');
    expect(setData('/q/b', 'x'.repeat(12), 99)).toBe(ErrorCode.QuotaExceeded);
    expect(setData('/q/b', '')).toBe(0);
  });

  test('with soft limits only counts', () => {
    setData(`${PLACE}/zookeeper_limits`, 'count=1,bytes=1');
    expect(create('/q/b', 'x'.repeat(100))).toBe(0);
    expect(usage()).toBe('count=3,bytes=108');
  });

  test('whose limits are a long text of something else holds nobody up', () => {
    setData(`${PLACE}/zookeeper_limits`, 'a'.repeat(300_000));
    const began = performance.now();
    expect(create('/q/b', '1')).toBe(0);
    reportFigure('long text as a ZooKeeper quota, ms', performance.now() - began);
    expect(usage()).toBe('count=3,bytes=9');
  });

  test('inside another leaves that one alone', () => {
    setQuota(`${PLACE}/a`, 'count=9,bytes=-1');
    create('/q/a/x', '1');
    expect(usage(`${PLACE}/a`)).toBe('count=2,bytes=4');
    expect(usage()).toBe('count=2,bytes=8');
  });

  test.each(['first', 'second'])('made in a multi, as the %s one, counts its nodes', (which) => {
    if (which === 'first') {
      for (const path of [`${PLACE}/zookeeper_limits`, `${PLACE}/zookeeper_stats`, PLACE]) {
        expect(client.ask(OpCode.Delete, body.version(path)).error).toBe(ErrorCode.Ok);
      }
    }
    const operations = [
      ['/r', 'ab'],
      ['/zookeeper/quota/r', ''],
      ['/r/x', 'abc'],
      ['/zookeeper/quota/r/zookeeper_limits', 'count=9,bytes=-1'],
      ['/zookeeper/quota/r/zookeeper_stats', ''],
      ['/r/y', 'abcd'],
    ] as const;
    const creations = operations.map(([path, data]) => {
      return [OpCode.Create, body.create(path, data)] as const;
    });
    client.ask(OpCode.Multi, body.multi(...creations));
    expect(usage('/zookeeper/quota/r')).toBe('count=3,bytes=9');
  });
});

test('a full cluster applies none of a multi that deletes a node and creates it again', () => {
  world.replica.submit(encodeSetOption(QUOTA_OPTION.name, 1));
  world.replica.step();
  const removal = [OpCode.Delete, body.version('/q/a')] as const;
  client.ask(OpCode.Multi, body.multi(removal, [OpCode.Create, body.create('/q/a', '4567')]));
  expect(usage()).toBe('count=2,bytes=8');
  client.ask(OpCode.Multi, body.multi(removal));
  expect(usage()).toBe('count=1,bytes=5');
});
