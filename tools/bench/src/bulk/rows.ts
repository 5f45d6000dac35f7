import { inMulti } from '../../../../test/support/redis-batch.ts';
import type { Words } from '../../../simulator/src/wire/resp.ts';
import { times } from '../neighbours/noise.ts';

export interface BulkRow {
  readonly title: string;
  /** Makes the data for the timed commands: before each turn, or once if they only read. */
  readonly before: readonly Words[];
  readonly timed: readonly Words[];
  /** Part of the right replies. */
  readonly wanted: string;
  readonly onlyReads?: true;
  readonly isAtFollower?: true;
}

const BATCH = 5000;
const VALUE_BYTES = 16 * 1024;

const shown = (count: number): string => count.toLocaleString('en');
const names = (count: number): string[] => times(count, (i) => `item:${i}`);

function inBatches(all: string[], command: (batch: string[]) => Words): Words[] {
  const batch = (i: number): string[] => all.slice(i * BATCH, (i + 1) * BATCH);
  return times(Math.ceil(all.length / BATCH), (i) => command(batch(i)));
}

const deletions = (count: number): Words[] => inBatches(names(count), (keys) => ['DEL', ...keys]);

export const ROWS: Readonly<Record<string, (items: number) => BulkRow>> = {
  read: (items) => ({
    title: `\`SMEMBERS\` of ${shown(items)}`,
    before: inBatches(names(items), (batch) => ['SADD', 'set', ...batch]),
    timed: [['SMEMBERS', 'set']],
    wanted: `*${items}\r\n`,
    onlyReads: true,
  }),
  delete: (items) => ({
    title: `\`DEL\` of ${shown(items)} keys`,
    before: inBatches(names(items), (batch) => ['MSET', ...batch.flatMap((key) => [key, 'v'])]),
    timed: [['DEL', ...names(items)]],
    wanted: `:${items}\r\n`,
  }),
  multi: (items) => ({
    title: `\`MULTI\` of ${shown(items)} \`HSET\`s`,
    before: deletions(items),
    timed: inMulti(names(items).map((key) => ['HSET', key, 'status', 'queued', 'data', 'x'])),
    wanted: `*${items}\r\n:2\r\n`,
  }),
  bytes(items) {
    const count = Math.ceil(items / 100);
    return {
      title: `\`MULTI\` of ${shown(count)} values of 16 KiB`,
      before: deletions(count),
      timed: inMulti(names(count).map((key) => ['SET', key, key.padEnd(VALUE_BYTES, 'x')])),
      wanted: `*${count}\r\n+OK`,
    };
  },
  pipeline: (items) => ({
    title: `Pipeline of ${shown(items)} \`INCR\`s at a follower`,
    before: [['DEL', 'count']],
    timed: times(items, () => ['INCR', 'count']),
    wanted: `:${items}\r\n`,
    isAtFollower: true,
  }),
};
