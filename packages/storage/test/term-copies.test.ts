import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import type { LogState } from '../src/contract.ts';
import { DataDirectory } from '../src/data-directory.ts';
import { TEST_IDENTITY, testEntries } from '../src/testing/log-driver.ts';
import type { WalOptions } from '../src/wal/open-wal.ts';
import { CrashWorld, TINY } from './crash-world.ts';

const SEGMENT = 'wal/00000001.wal';

/** A log in a data directory, which is started as a member starts it. */
class Member extends CrashWorld {
  declare options: Partial<WalOptions>;

  constructor(seed = 1) {
    super(seed, TINY);
    this.create('first');
  }

  create(uuid: string): void {
    DataDirectory.create(this.disk.mount(), { ...TEST_IDENTITY, uuid, name: 'n1' }, () => {});
    this.turns.drain();
  }

  takeIncarnation(): void {
    DataDirectory.open(this.disk.mount(), (_error, owner) => {
      owner.nextIncarnation(() => {});
      this.options = { ...TINY, owner };
    });
    this.turns.drain();
  }

  opened(): ReturnType<CrashWorld['open']> {
    const opened = this.open();
    this.turns.drain();
    return opened;
  }

  start(): LogState {
    this.crash('power');
    this.takeIncarnation();
    return this.opened().state!;
  }

  /** A run that counts its incarnation, keeps unknown fields, and writes no copies. */
  startOlderRelease(): void {
    this.crash('power');
    const stored = JSON.parse(this.read('identity.json').toString().split('\n')[0]!);
    const text = `${JSON.stringify({ ...stored, incarnation: stored.incarnation + 1 })}\n`;
    const checksum = crc32(text).toString(16).padStart(8, '0');
    this.overwrite('identity.json', 0, Buffer.from(`${text}${checksum}\n`));
    this.options = TINY;
    this.opened();
  }

  vote(term: number, vote: number): void {
    this.append({ hardState: { term, vote, commit: 0 } });
    this.turns.drain();
  }

  read(path: string): Buffer {
    return Buffer.from(this.disk.names.file(path)!.read(0, 4096));
  }

  overwrite(path: string, offset: number, bytes: Uint8Array): void {
    const inode = this.disk.names.file(path)!;
    inode.write(offset, bytes);
    inode.sync(inode.order);
  }

  garbleRecords(): void {
    this.overwrite(SEGMENT, 4096, Buffer.alloc(1024, 0x55));
  }

  removeLog(): void {
    const { names } = this.disk;
    for (const name of names.list('wal')) names.unlink(`wal/${name}`);
    names.sync('wal', names.order);
  }
}

function voted(seed?: number): Member {
  const member = new Member(seed);
  member.start();
  member.vote(5, 2);
  return member;
}

const summary = ({ health, hardState, isTermLost }: LogState): string =>
  `${health}, term ${hardState.term}${isTermLost ? ' or later' : ''}, vote ${hardState.vote}`;

describe('the copies of term and vote', () => {
  it('are written again at each start, so that one can be damaged after the other', () => {
    const member = voted();
    member.garbleRecords();
    for (const name of ['term-1', 'term-2']) {
      member.disk.flipBit(name, 14, 1);
      expect(summary(member.start())).toBe('damaged, term 5, vote 2');
    }
  });

  it('are not needed while the log is intact', () => {
    const member = voted();
    for (const name of ['term-1', 'term-2']) member.disk.flipBit(name, 14, 1);
    expect(summary(member.start())).toBe('clean, term 5, vote 2');
    member.garbleRecords();
    expect(summary(member.start())).toBe('damaged, term 5, vote 2');
  });

  it('show that a log was deleted', () => {
    const member = voted();
    member.removeLog();
    expect(summary(member.start())).toBe('damaged, term 5, vote 2');
  });

  it('count as lost if they were deleted with the log of a directory that has a checkpoint', () => {
    const member = voted();
    member.options.owner!.setCheckpoint('image-1', () => {});
    member.turns.drain();
    member.removeLog();
    for (const name of ['term-1', 'term-2']) member.overwrite(name, 0, Buffer.alloc(512));
    expect(summary(member.start())).toBe('damaged, term 0 or later, vote 0');
  });

  it('stay current over starts that end before the log is opened', () => {
    const member = voted();
    member.takeIncarnation();
    member.garbleRecords();
    expect(summary(member.start())).toBe('damaged, term 5, vote 2');
  });

  it('yield to an intact log after a rollback', () => {
    const member = voted();
    member.startOlderRelease();
    member.vote(7, 3);
    expect(summary(member.start())).toBe('clean, term 7, vote 3');
  });

  it('are only a lower bound after a rollback and damage, until a term is stored', () => {
    const member = voted();
    member.startOlderRelease();
    member.vote(7, 3);
    member.garbleRecords();
    expect(summary(member.start())).toBe('damaged, term 5 or later, vote 2');
    expect(summary(member.start())).toBe('damaged, term 5 or later, vote 2');
    member.vote(7, 1);
    expect(summary(member.start())).toBe('damaged, term 7, vote 1');
  });

  it('are ignored if an earlier owner of the directory left them', () => {
    const member = voted();
    member.removeLog();
    member.disk.names.unlink('identity.json');
    member.create('second');
    expect(summary(member.start())).toBe('clean, term 0, vote 0');
  });

  it('are refused in a newer format', () => {
    const member = voted();
    const bytes = member.read('term-2');
    bytes.writeUInt32LE(2, 4);
    bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0);
    member.overwrite('term-2', 0, bytes);
    expect(member.opened().error?.message).toMatch(/^term-2: format 2 is unknown/);
  });

  it('are not touched by a write in the same term', () => {
    const member = voted();
    const paths = new Set<string>();
    member.disk.before = ({ path }) => void paths.add(path);
    member.append({ entries: testEntries(1, 1, 5), hardState: { term: 5, vote: 2, commit: 1 } });
    member.turns.drain();
    expect(member.acknowledged).toBe(2);
    expect([...paths].filter((path) => !path.startsWith('wal/'))).toEqual([]);
  });

  it('need no free space for a vote', () => {
    const member = voted();
    member.disk.capacityBytes = 0;
    member.vote(6, 3);
    expect([member.acknowledged, member.failure]).toEqual([2, undefined]);
  });

  it.each(['term-1', 'term-2'])('stop the log before a vote if %s cannot be synced', (name) => {
    const member = voted();
    // An open file keeps the path under which it was created.
    member.disk.failNext('sync', undefined, `${name}.new`);
    member.vote(6, 3);
    expect([member.acknowledged, member.failure?.code]).toEqual([1, 'EIO']);
  });

  it('never make a power loss look like damage, at any call of a start or a vote', () => {
    for (let call = 1, hasCrashed = true; hasCrashed; call++) {
      const member = voted(call);
      member.crash('power');
      member.takeIncarnation();
      const last = member.disk.operations + call;
      member.disk.before = ({ number }) => number === last && member.crash('power');
      member.opened();
      member.vote(6, 3);
      hasCrashed = member.disk.operations >= last;
      const state = member.start();
      expect(state.health, `call ${call}`).not.toBe('damaged');
      expect(member.judge(state), `call ${call}`).toBe(undefined);
    }
  });
});
