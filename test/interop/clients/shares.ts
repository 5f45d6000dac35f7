// What the instances of a job or group hold, as their work sees it.
import { expect } from 'vitest';
import type { Turn } from './programs.ts';

interface Sharer {
  turns(): Promise<Turn[]>;
}

/** Waits until the instance has had exactly these turns. */
export const reach = ({ turns }: Sharer, ...expected: Partial<Turn>[]) =>
  expect.poll(turns).toMatchObject(expected);

export const heldBy = async ({ turns }: Sharer) =>
  (await turns()).filter(({ flags }) => flags === 'valid');

/** Waits until each partition has one holder and the shares are even. Returns the tokens. */
export async function settle(instances: readonly Sharer[], partitions: number) {
  let held: Turn[] = [];
  async function look() {
    const shares = await Promise.all(instances.map(heldBy));
    const sizes = shares.map(({ length }) => length);
    held = shares.flat().sort((a, b) => a.subject - b.subject);
    const isEven = Math.max(...sizes) - Math.min(...sizes) <= 1;
    return { isEven, held: held.map(({ subject }) => subject) };
  }
  await expect.poll(look).toEqual({ isEven: true, held: [...Array(partitions).keys()] });
  return held.map(({ token }) => token);
}
