// @module-tag release

import { expect, it } from 'vitest';
import { s3Client, startObjectStore } from '../../packages/fencing/examples/object-store.ts';
import { StaleTokenError, updateObject } from '../../packages/fencing/src/index.ts';
import { testsWithS3 } from '../support/s3.ts';

interface Stock {
  readonly books: number;
}
const sellOne = (stock: Stock | undefined): Stock => ({ books: stock!.books - 1 });

it.runIf(testsWithS3)(
  'a store that speaks S3 loses no change and refuses the stale holder',
  async () => {
    const store = await startObjectStore();
    if (store === undefined) throw new Error('moto is not installed');
    try {
      const client = s3Client(store.address);
      await updateObject<Stock>(client, 'stock', 1, () => ({ books: 22 }));
      const sales = Array.from({ length: 12 }, () => updateObject(client, 'stock', 2, sellOne));
      await Promise.all(sales);
      await expect(updateObject(client, 'stock', 1, sellOne)).rejects.toThrow(StaleTokenError);
      expect(JSON.parse((await client.get('stock'))!.body)).toEqual({ books: 10, fencingToken: 2 });
    } finally {
      await store.stop();
    }
  },
);
