import { expect, it } from 'vitest';
import { RefusedError } from '../src/index.ts';
import { LONG, useMember } from './harness.ts';

const [old, empty] = [useMember(), useMember()];

it('refuses a cluster whose revision has gone backwards, even after it has caught up', async () => {
  const wire = await old.wire();
  const client = await old.connect({ endpoints: wire.address });
  for (let i = 0; i < 5; i++) await old.put('k', 'v');
  const lock = () => client.lock('job', LONG);
  await (await lock()).release();
  wire.close();
  await empty.wire(undefined, wire.port);
  await expect(lock()).rejects.toThrow(/revision has gone backwards, from \d+ to \d+/);
  for (let i = 0; i < 20; i++) await empty.put('k', 'v');
  await expect(lock()).rejects.toBeInstanceOf(RefusedError);
});
