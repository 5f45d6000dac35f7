import { expect, it } from 'vitest';
import { Trigger } from '../src/async/trigger.ts';
import { RefusedError } from '../src/errors.ts';
import { GroupReport } from '../src/work/group-report.ts';

it('sends a refused report again, so that the instance does not stay silent', async () => {
  const stopping = new Trigger();
  const sent = Promise.withResolvers<unknown>();
  let tries = 0;
  async function commit(writes: unknown) {
    if (++tries === 1) throw new RefusedError('permission denied');
    sent.resolve(writes);
  }
  const worker = { name: 'g', persist: (_: unknown, send: () => unknown) => send(), warn() {} };
  new GroupReport(worker as never, { stopping, commit } as never, 'a').answer(1);
  const value = '{"answer":1,"failures":{}}';
  expect(await sent.promise).toEqual([{ put: 'g.group/reports/a', value }]);
  stopping.abort();
});
