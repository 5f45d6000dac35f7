import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BinaryWriter, crc32c } from '@lockstep/model';
import { describe, expect, it, onTestFinished } from 'vitest';
import { readWal } from '../../../packages/adapter-etcd/src/migration/wal.ts';
import { readLogFile } from '../src/commands/migration/etcd/log-file.ts';

const NAME = '0000000000000000-0000000000000000.wal';
const MIB = 1024 * 1024;
const DATA = Buffer.alloc(MIB);

/** A log whose only entry ends with many zeros, in a file of 3 MiB. */
function logFile(): Buffer {
  const metadata = Uint8Array.of(8, 1, 16, 2);
  const entry = new BinaryWriter(64)
    .raw(Uint8Array.of(16, 1, 24, 1, 34))
    .bytes(DATA)
    .take();
  const file = Buffer.alloc(3 * MIB);
  let [at, crc] = [0, 0];
  for (const [i, data] of [metadata, entry].entries()) {
    crc = crc32c(data, crc);
    const head = new BinaryWriter(64).raw(Uint8Array.of(8, i + 1, 16));
    const record = head.varint(crc).u8(26).bytes(data).take();
    const padding = -record.length & 7;
    file.writeUIntLE(record.length, at, 6);
    file[at + 7] = padding && 0x80 | padding;
    file.set(record, at + 8);
    at += 8 + record.length + padding;
  }
  return file;
}

function entriesOf(file: Buffer) {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-etcd-log-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, NAME), file);
  return readWal({ names: [NAME], read: (name) => readLogFile(join(directory, name)) }, 0).entries;
}

describe("the zeros at the end of a file of etcd's log", () => {
  it('can belong to the last entry', () => {
    expect(entriesOf(logFile()).map(({ data }) => DATA.equals(data))).toEqual([true]);
  });

  it('do not hide a file that is cut off', () => {
    expect(() => entriesOf(logFile().subarray(0, MIB))).toThrow('damaged or cut off');
  });

  it.each([2 * MIB, 3 * MIB - 1])('do not hide a byte at %d', (at) => {
    expect(() => entriesOf(logFile().fill(1, at, at + 1))).toThrow('damaged or cut off');
  });
});
