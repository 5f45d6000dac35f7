import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { cgroupMemoryBytes } from '../src/member/cgroup-memory.ts';
import {
  allocatorVariables,
  dataLimitBytes,
  isOperatorsHeap,
  largerHeapBytes,
  MIB,
  oldSpaceOption,
} from '../src/member/memory-size.ts';

const facts = (total: number, heap: number, isExplicit = false) => ({
  totalBytes: total * MIB,
  heapBytes: heap * MIB,
  isExplicit,
});

describe('memory sizing', () => {
  it('raises the heap to most of the memory unless the operator chose one', () => {
    expect(largerHeapBytes(facts(32_768, 4096))).toBeCloseTo((32_768 * MIB * 6) / 7);
    expect(largerHeapBytes(facts(32_768, 4096, true))).toBeUndefined();
    expect(largerHeapBytes(facts(1024, 480))).toBe(768 * MIB);
    expect(largerHeapBytes(facts(512, 240))).toBeUndefined();
  });

  it.each([2048, 4096, 32_768])('gives data a third of %i MiB', (total) => {
    const heapBytes = largerHeapBytes(facts(total, Math.min(total / 2, 4096)))!;
    const flag = (mebibytes: number) => `--max-old-space-size=${Math.floor(mebibytes)}`;
    const isExplicit = isOperatorsHeap(flag(heapBytes / MIB), total * MIB);
    expect(isOperatorsHeap(flag(total / 2), total * MIB)).toBe(true);
    const launched = facts(total, heapBytes / MIB, isExplicit);
    expect(dataLimitBytes(launched)).toBeGreaterThan((total * MIB) / 3);
    expect(2 * dataLimitBytes(launched)).toBeLessThan(0.8 * heapBytes);
  });

  it.each([
    ['a small explicit heap', facts(32_768, 256, true), 86],
    ['a container below the smallest default heap', facts(256, 256), 35],
    ['an explicit heap beyond the container', facts(1024, 4096, true), 291],
    ['a heap with no room at all', facts(1024, 32, true), 2],
  ])('limits data for %s', (_, given, mebibytes) => {
    expect(dataLimitBytes(given)).toBe(mebibytes * MIB);
  });

  it('reads the last heap option in any spelling', () => {
    expect(oldSpaceOption('--max-old-space-size=100 --max_old_space_size=200')).toBe(200);
    expect(oldSpaceOption('--max-semi-space-size=4')).toBeUndefined();
  });
});

const SERVICE = '0::/small.slice/lockstep.service\n';
const stat = (bytes: number | string) => `cache 0\nhierarchical_memory_limit ${bytes}\n`;

it.each([
  [
    'a slice',
    SERVICE,
    { 'small.slice/memory.max': '1000\n', 'small.slice/lockstep.service/memory.max': 'max\n' },
    1000,
  ],
  [
    'the lowest of several',
    SERVICE,
    { 'small.slice/memory.high': '900\n', 'small.slice/lockstep.service/memory.max': '2000\n' },
    900,
  ],
  ['a container', '0::/\n', { 'memory.max': '700\n' }, 700],
  ['a sibling, which does not count', SERVICE, { 'other.slice/memory.max': '1000\n' }, Infinity],
  [
    'a parent in version 1',
    '5:cpu:/\n4:memory:/a/b\n0::/\n',
    { 'memory/memory.stat': stat('9223372036854771712'), 'memory/a/b/memory.stat': stat(600) },
    600,
  ],
  ['a container in version 1', '4:memory:/docker/1f\n', { 'memory/memory.stat': stat(500) }, 500],
  ['a system without cgroups', '', {}, Infinity],
])('reads the memory limit of %s', (_, cgroups, limits, bytes) => {
  const root = temporaryDirectory(onTestFinished, 'lockstep-cgroup-');
  const files = Object.entries(limits).map(([name, text]) => [`sys/fs/cgroup/${name}`, text]);
  for (const [name, text] of [['proc/self/cgroup', cgroups], ...files]) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  expect(cgroupMemoryBytes(root)).toBe(bytes);
});

it('sets up the allocator of a small member, once', () => {
  const small = { totalBytes: 512 * MIB, heapBytes: 233 * MIB, isExplicit: false };
  const variables = allocatorVariables(small, {}, 'linux');
  expect(variables).toMatchObject({ MALLOC_MMAP_THRESHOLD_: `${MIB}` });
  expect(allocatorVariables(small, variables, 'linux')).toBe(undefined);
  const kept = Object.entries(variables).filter(([name]) => !name.startsWith('MALLOC_'));
  expect(allocatorVariables(small, Object.fromEntries(kept), 'linux')).toBe(undefined);
  expect(allocatorVariables(small, {}, 'darwin')).toBe(undefined);
  const large = { ...small, totalBytes: 4096 * MIB, heapBytes: 2048 * MIB };
  expect(allocatorVariables(large, {}, 'linux')).toBe(undefined);
});
