// The versions of tracked keys in the state: their bounds, and that all members keep the same.
import { annotated } from '@lockstep/model';
import { expect, it } from 'vitest';
import {
  agedUntil,
  Cause,
  CHANGED_MEANWHILE,
  decodeSides,
  type Erased,
  type Extension,
  encodeAnnotation,
  encodeErase,
  encodePart,
  encodeRaiseFeatureLevel,
  encodeSetOption,
  encodeTrack,
  gapUntil,
  type SettingReader,
  VERSIONS,
  type Version,
} from '../src/index.ts';
import { Driver } from './driver.ts';
import { command, PLAIN, type Step, TOY } from './toy.ts';

const DAY_MS = 86_400_000;

const reader: SettingReader = {
  read(get, key) {
    const record = get(key);
    const value = record?.value as Uint8Array;
    return record && { value, form: '', isLeased: false, modRevision: record.modRevision };
  },
};
const TRACKABLE: Extension = { ...TOY, settings: new Map([[PLAIN, reader]]) };

function open(options: Record<string, number> = {}, level = 8, prefix = 'c/'): Driver {
  const driver = new Driver([TRACKABLE]);
  for (const member of [1, 2, 3]) driver.hello(member, 1, { featureLevel: Math.max(8, level) });
  driver.apply(
    encodeRaiseFeatureLevel(level),
    encodeTrack({ keyspace: PLAIN.id, prefix, removes: false }),
    ...Object.entries(options).map(([name, value]) => encodeSetOption(name, value)),
  );
  return driver;
}

const put = (key: string, value = 'x'): Step => ({ do: 'put', in: 'plain', key, value });

function versionsOf({ machine }: Driver, name?: string): Version[] {
  const all: Version[] = [];
  machine.range(VERSIONS, '', undefined, (_, { value }) => void all.push(value));
  return all.filter(({ key }) => (name ?? key) === key);
}

const hasGap = ({ machine }: Driver, name: string, isPrefix = false): boolean =>
  gapUntil(machine, Cause.Crowded, PLAIN, { name, isPrefix }) !== undefined;

it.each<[string, (turn: number) => string]>([
  ['one busy key', () => 'c/busy'],
  ['numbered keys', (turn) => `c/job-${turn}`],
  ['keys in their own folders', (turn) => `c/${(turn * 7919) % 10_007}/state`],
])('keeps all versions of a quiet key beside %s', (_, nameOf) => {
  const driver = open({ 'changes-max-bytes': 200_000 });
  for (let turn = 0; turn < 2000; turn++) {
    if (turn % 100 === 0) driver.do(put('c/quiet', `${turn}`));
    driver.do(put(nameOf(turn)));
  }
  expect(versionsOf(driver).length).toBeLessThan(200);
  expect(versionsOf(driver, 'c/quiet')).toHaveLength(20);
  expect(hasGap(driver, 'c/quiet')).toBe(false);
  expect(hasGap(driver, 'c/', true)).toBe(true);
  for (let turn = 0; turn < 2000; turn += 37) {
    const name = nameOf(turn);
    if (versionsOf(driver, name).length === 0) expect(hasGap(driver, name), name).toBe(true);
  }
  expect(driver.checkpoint.size).toBeLessThan(2000 + 200 + 300);
});

it('keeps the versions of quiet keys that together outweigh a busy one', () => {
  const driver = open({ 'changes-max-bytes': 600_000 });
  const quiet = Array.from({ length: 400 }, (_, at) => `c/service-${1000 + at}`);
  for (const name of quiet) driver.do(put(name));
  let copy = driver.reloaded();
  for (let turn = 0; turn < 500; turn++) {
    if (turn === 300) copy = driver.reloaded();
    for (const one of [driver, copy]) one.do(put('c/busy'));
  }
  expect(versionsOf(driver, 'c/busy').length).toBeLessThan(200);
  expect(quiet.filter((name) => versionsOf(driver, name).length !== 1)).toEqual([]);
  expect(copy.machine.stateHash()).toBe(driver.machine.stateHash());
});

it('drops the same versions on a member that has loaded a checkpoint', () => {
  const driver = open({ 'changes-max-bytes': 40_000 });
  let copy = driver.reloaded();
  for (let turn = 0, seed = 1; turn < 1500; turn++) {
    seed = (seed * 48_271) % 2_147_483_647;
    const step = put(`c/${(seed % 700).toString(4)}`, 'x'.repeat(seed % 3));
    if (turn % 200 === 0) copy = driver.reloaded();
    for (const one of [driver, copy]) {
      one.time += DAY_MS / 10;
      one.do(step);
    }
    expect(copy.machine.stateHash()).toBe(driver.machine.stateHash());
  }
  expect(copy.machine.nextDeadline).toBe(driver.machine.nextDeadline);
});

it('accepts as many writes as without tracking, and keeps some versions when full', () => {
  const [tracked, other] = ['c/', 'other/'].map((prefix) => {
    const driver = open({ 'quota-backend-bytes': 500_000 }, 8, prefix);
    driver.do(put('c/quiet'));
    let accepted = 0;
    const next = () => command(put(`c/fill/${accepted}`, 'x'.repeat(2000)));
    while (driver.apply(next())[0]!.kind === 'done') accepted++;
    return { driver, accepted };
  });
  expect(tracked!.accepted).toBe(other!.accepted);
  expect(versionsOf(tracked!.driver).length).toBeLessThan(6);
  expect(versionsOf(tracked!.driver, 'c/quiet')).toHaveLength(1);
});

it('asks for an entry when a version passes the retention, and for more while it shrinks', () => {
  const driver = open({ 'changes-retention-days': 2 });
  driver.do(put('c/old'));
  const { revision, time } = driver.machine;
  driver.tick(DAY_MS);
  driver.do(...Array.from({ length: 3000 }, (_, at) => put(`c/${at}`)));
  expect(driver.reloaded().machine.nextDeadline).toBe(time + 2 * DAY_MS);
  driver.tick(DAY_MS);
  expect(versionsOf(driver)).toHaveLength(3000);
  expect(agedUntil(driver.machine)?.revision).toBe(revision);
  driver.apply(encodeSetOption('changes-max-bytes', 0));
  expect(driver.machine.backgroundPending).toBe(true);
  for (let entries = 0; entries < 5; entries++) driver.tick(1);
  expect(versionsOf(driver)).toEqual([]);
  expect(driver.machine).toMatchObject({ backgroundPending: false, nextDeadline: 0 });
});

it('stores the author with the change, and applies no command whose condition fails', () => {
  const driver = open();
  const condition = { keyspace: PLAIN.id, name: 'c/', isPrefix: true };
  const annotation = encodeAnnotation('me', { ...condition, revision: driver.machine.revision });
  const write = () => driver.apply(annotated(command(put('c/a')), annotation))[0];
  driver.do(put('untracked'));
  expect(write()).toMatchObject({ kind: 'done' });
  expect(write()).toMatchObject({ kind: 'void', cause: CHANGED_MEANWHILE });
  expect(versionsOf(driver.reloaded())).toMatchObject([{ key: 'c/a', author: 'me' }]);
  const malformed = annotated(command(put('c/a')), Uint8Array.of(1));
  expect(driver.apply(malformed)).toEqual([{ kind: 'void', reason: 'malformed' }]);
});

it('stores the author of a command that came in parts', () => {
  const driver = open({}, 9);
  const whole = command(put('c/a', 'x'.repeat(100)));
  for (let offset = 0; offset < whole.length; offset += 50)
    driver.apply(annotated(encodePart(whole, offset, 50), encodeAnnotation('me')));
  expect(versionsOf(driver.reloaded())).toMatchObject([{ key: 'c/a', author: 'me' }]);
});

it('stores nothing, and takes no author, below level 8', () => {
  const driver = open({}, 7);
  driver.do(put('c/a'));
  expect(versionsOf(driver)).toEqual([]);
  expect(driver.machine.levelWanted(annotated(command(), encodeAnnotation('me')))).toBe(8);
});

it('erases old values from the checkpoint, in bounded steps', () => {
  const driver = open();
  for (let turn = 0; turn < 30; turn++) driver.do(put('c/db', 'hunter2'.repeat(10_000)));
  driver.do(put('c/db', 'new'), put('c/db2', 'kept'));
  const scope = { keyspace: PLAIN.id, name: 'c/db', isPrefix: false, author: 'me' };
  let steps = 0;
  for (let from: string | undefined = ''; from !== undefined; steps++) {
    const [outcome] = driver.apply(encodeErase({ ...scope, from }));
    from = (outcome as { result: Erased }).result.next;
  }
  expect(steps).toBeGreaterThan(1);
  const rows = [...driver.checkpoint.values()];
  expect(rows.filter((row) => Buffer.from(row).includes('hunter2'))).toEqual([]);
  const kinds = versionsOf(driver, 'c/db').map(({ kind }) => kind);
  expect(kinds).toEqual([...Array(31).fill('change'), 'erased key']);
  expect(`${decodeSides(versionsOf(driver, 'c/db2')[0]!.sides)[1]!.value}`).toBe('kept');
});
