import { describe, expect, it } from 'vitest';
import { checkEphemerals, type Operation } from '../src/index.ts';
import { op } from './operations.ts';

const EARLY = ['/e was gone while its session s lived'];
const LATE = ['/e outlived its session s'];

/** Behind a session of a second that has made its node by 20 ms. */
function whys(...later: Operation[]): string[] {
  const history = [
    op(0, 5, { op: 'grant', key: 's', ttlMs: 1000 }),
    op(10, 20, { op: 'write', key: '/e', value: 'mine', lease: 's' }),
    ...later,
  ].map((one): Operation => ({ ...one, door: 'zookeeper' }));
  return checkEphemerals(history).violations.map(({ why }) => why);
}
const read = (at: number, result: string | null, weak = false) =>
  op(at, at + 5, { op: 'read', key: '/e', result, weak });
const remove = (at: number, result: boolean) => op(at, at + 5, { op: 'delete', key: '/e', result });
const close = op(100, 120, { op: 'revoke', key: 's' });

describe('an ephemeral node', () => {
  it('comes while it is made and goes while its session is closed', () => {
    const during = [read(12, null), read(50, 'mine'), read(101, 'mine'), read(110, null)];
    expect(whys(close, ...during, read(130, null))).toEqual([]);
  });

  it('is noticed when it is gone, or is another one, while its session lives', () => {
    expect(whys(read(50, null), close)).toEqual(EARLY);
    expect(whys(remove(50, false))).toEqual(EARLY);
    const other = op(30, 40, { op: 'write', key: '/e', value: 'other', lease: 't' });
    expect(whys(other, read(50, 'other'))).toEqual(EARLY);
  });

  it('may be gone when the time is over, unless its session is seen alive later', () => {
    expect(whys(read(2000, null))).toEqual([]);
    const alive = op(3000, 3005, { op: 'renew', key: 's', ttlMs: 0 });
    expect(whys(read(2000, null), alive)).toEqual(EARLY);
  });

  it('is excused only by a delete that may lie between', () => {
    expect(whys(remove(30, true), read(50, null))).toEqual([]);
    expect(whys({ ...remove(0, true), outcome: 'unknown' }, read(50, null))).toEqual([]);
    expect(whys(remove(0, true), read(50, null), remove(60, true))).toEqual(EARLY);
    expect(whys({ ...remove(30, true), outcome: 'fail' }, read(50, null))).toEqual(EARLY);
  });

  it('is noticed when it is there after a close or an expiry', () => {
    const refused = op(1500, 1505, { op: 'renew', key: 's', ttlMs: 0, result: false });
    for (const end of [close, refused, op(1500, 1505, { op: 'gone', key: 's' })]) {
      expect(whys(end, read(2000, 'mine'))).toEqual(LATE);
    }
    expect(whys({ ...close, outcome: 'unknown' }, read(2000, 'mine'))).toEqual([]);
  });

  it('may be shown late by a local read', () => {
    expect(whys(read(50, null, true), close, read(130, 'mine', true))).toEqual([]);
  });
});
