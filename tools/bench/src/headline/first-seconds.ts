// Clients reconnect in crowds after a start, while V8 has not yet optimized the member's code.

import { startLockstep } from '../sides.ts';
import { startGenerator } from './generator.ts';
import type { Row } from './rows.ts';
import type { Pair, Result } from './table.ts';

const MEASURED_MS = 5000;

export interface FirstSecondsOptions {
  readonly restarts: number;
  readonly warmUpMs: number;
  readonly nodeArgs: readonly string[];
  readonly flags: readonly string[];
}

/** Each pair is one new cluster: its first seconds under load, and as many after the warm-up. */
export async function measureFirstSeconds(
  row: Row,
  { restarts, warmUpMs, nodeArgs, flags }: FirstSecondsOptions,
): Promise<Result> {
  const pairs: Pair[] = [];
  while (pairs.length < restarts) {
    const side = await startLockstep({ nodeArgs, flags });
    try {
      const generator = await startGenerator(side, row);
      const first = await generator.turn(MEASURED_MS);
      await generator.turn(warmUpMs);
      pairs.push([first, await generator.turn(MEASURED_MS)]);
      await generator.close();
    } finally {
      await side.stop();
    }
  }
  return { title: row.title, pairs };
}
