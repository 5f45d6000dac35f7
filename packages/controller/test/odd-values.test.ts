// Any client can write these keys. An exception in a step would end one leader after another.
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { Controller } from '../src/controller.ts';
import { jobControlOf } from '../src/formats/job-control.ts';
import { storedSchedule } from '../src/time/schedule.ts';
import { WorkIndex } from '../src/work-index.ts';
import { START, World } from './world.ts';

const format = 'lockstep/1';
const run = {
  ...{ due: START, attempt: 1, failures: 0, stops: 0, outcome: 'running', owner: 'a', token: 1 },
  ...{ instance: 'a', since: 1, reading: START, attempts: 2, timeLimit: 500 },
};
const standing = { joinedAt: 1, level: 3, levelAt: 1, ask: 1, askedAt: 1, sickUntil: 9, ttl: 9 };
const VALUES = {
  'j/a': 'a',
  'j.job/instances/a': { cron: '30 2 * * *', timeZone: 'Europe/Berlin', backoff: 9, owner: 'a' },
  'j.job/record': {
    ...{ schedule: '0 2 * * * America/Santiago', after: START, next: START + 1, reading: START },
    ...{ run, manualRun: { ...run, isManual: true }, last: run, gap: { from: 1, to: 2 } },
  },
  'j.job/report': { outcome: 'running', token: 1, lock: 'j/a', error: 'e', output: 'o' },
  'j.job/control': { format, requests: [{ from: 1, to: 2 }, { due: 1 }], cancel: 1, reset: true },
  'j.job/history/000000000000': { format, attempts: [{ ...run, outcome: 'lost' }] },
  'j.job/run/to-a': { due: START, attempt: 1, ends: 'j/a' },
  'g.group/instances/a': { partitions: 4, reports: true, instance: 'a', ttl: 9 },
  'g.group/plan': { partitions: 4, shares: { a: [0, 1], b: [2] } },
  'g.group/reports/a': { answer: 1, failures: { 0: 2 }, error: 'e' },
  'g.group/to-a': { partitions: [0], ask: 1 },
  'g.group/standings': {
    format,
    instances: ['a', 'b'].map((id) => ({ id, name: id, ...standing, strikes: 1, barred: [1] })),
    seats: [{ id: 'c', partitions: [3], leftAt: 1, reservedUntil: 9 }],
    warmUp: { ms: 9, until: 9 },
  },
};
/** As JSON. The last one is too deep for `String` and `JSON.stringify`. */
const ODD = [
  ...['null', '0', '-1', '0.5', '8e15', '7999999999999999', '1e999', '""', '"\\ud800"', '[]'],
  ...['"__proto__"', '{"toString":0}', `${'[{"0":'.repeat(5000)}0${'}]'.repeat(5000)}`],
];

const pathsIn = (value: unknown, path: string[] = []): string[][] => [
  path,
  ...Object.entries(typeof value === 'object' ? value! : {}).flatMap(([name, inner]) =>
    pathsIn(inner, [...path, name]),
  ),
];
const PATHS = pathsIn(VALUES).slice(1);

function play(changes: (readonly [path: string[], odd: number])[], absent: string[] = []) {
  const values = JSON.parse(JSON.stringify(VALUES));
  for (const [path, odd] of changes) {
    let parent = values;
    for (const name of path.slice(0, -1)) parent = parent?.[name];
    if (typeof parent === 'object') parent[path.at(-1)!] = `odd ${odd}`;
  }
  const world = new World();
  for (const [key, value] of Object.entries(values)) {
    const text = JSON.stringify(value).replaceAll(/"odd (\d+)"/g, (_, odd) => ODD[odd]!);
    if (!absent.includes(key)) world.put(key, text, world.grant());
  }
  world.pass(5000);
  expect(world.changes).toBeLessThan(30);
}

it.each(Object.keys(VALUES))('comes to rest with any odd value in any field of %s', (key) => {
  const others = Object.keys(VALUES).filter((one) => one[0] !== key[0]);
  for (const path of PATHS.filter(([first]) => first === key)) {
    for (const odd of ODD.keys()) {
      const what = `${path} = ${ODD[odd]!.slice(0, 20)}`;
      expect(() => play([[path, odd]], others), what).not.toThrow();
    }
  }
});

it('comes to rest with several odd values, and without some keys', async () => {
  const change = fc.tuple(fc.constantFrom(...PATHS), fc.nat(ODD.length - 2));
  const absent = fc.subarray(Object.keys(VALUES), { maxLength: 4 });
  await fc.assert(fc.property(fc.array(change, { maxLength: 6 }), absent, play), {
    seed: 1,
    numRuns: 300,
  });
});

it('reads a bounded number of requests and schedules, so that a step stays short', () => {
  const world = new World();
  world.put('j.job/control', { format, requests: Array(50_000).fill({ from: 2, to: 1 }) });
  expect(jobControlOf(world.get('j.job/control'))!.requests.length).toBe(100);
  const union = (count: number) => Array(count).fill('* * * * * UTC').join(' and ');
  expect(storedSchedule(union(50))?.next(START)).toBe(START + 60_000);
  expect(storedSchedule(union(50_000)) === undefined).toBe(true);
});

it('reads the drains once, however many of them one transaction changes', () => {
  const world = new World();
  using drains = vi.spyOn(WorkIndex.prototype, 'drains');
  for (let at = 0; at < 100; at++) world.put(`~drained/${at}`, {});
  world.settle();
  expect(drains).toHaveBeenCalledOnce();
});

it('holds up only the job whose step throws', () => {
  const [index, world] = [new WorkIndex(), new World()];
  for (const name of ['bad', 'good']) {
    world.put(`${name}.job/instances/a`, { every: 1000 }, world.grant());
    index.note(`${name}.job/instances/a`, 1);
  }
  const { get } = world;
  world.get = (key) => (key.startsWith('bad') ? JSON.parse('') : get(key));
  const onFault = vi.fn();
  const steps = [...new Controller(index, { onFault }).steps(world, world.now)];
  expect(steps.flatMap(([folder, change]) => (change ? folder : []))).toEqual(['good.job/']);
  expect(onFault.mock.calls).toEqual([['bad.job/', expect.any(SyntaxError)]]);
});
