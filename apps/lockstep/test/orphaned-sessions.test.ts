import { OrphanedSessions } from '@lockstep/adapter-consul';
import { FEATURE_LEVEL } from '@lockstep/model';
import { encodeAddMember, encodeRemoveMember } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { orphanAlarms } from '../src/adapters/consul.ts';
import { operatedMember } from './operated-member.ts';

/** A member with a second one, `n2`. Sessions are created in the name of `n2`. */
async function start() {
  const member = await operatedMember([], {}, FEATURE_LEVEL);
  const { cluster, consul, replica } = member;
  const orphans = new OrphanedSessions();
  cluster.addCheck(() => orphanAlarms(orphans, replica.state));
  const add = (etcdId: bigint) =>
    member.apply(
      encodeAddMember({ name: 'n2', etcdId, peerAddress: '127.0.0.1:1', learner: true }),
    );
  async function hold(key: string, settings = {}): Promise<string> {
    const { ID } = JSON.parse(
      (await consul('PUT session/create', { Node: 'n2', ...settings })).text,
    );
    expect((await consul(`PUT kv/${key}?acquire=${ID}`)).text).toBe('true');
    return ID;
  }
  function reasons(): string[] {
    member.pass(1000);
    return cluster
      .view()
      .alarms.flatMap(({ id, reason }) => (id === 'orphaned-session' ? reason : []));
  }
  await add(2n);
  return { ...member, add, hold, reasons, remove: () => member.apply(encodeRemoveMember(2)) };
}

it('names a holder without a TTL once its member is removed, and leaves it its lock', async () => {
  const { consul, hold, reasons, remove, run } = await start();
  await hold('expires', { TTL: '1h' });
  await hold('here', { Node: 'n1' });
  await consul('PUT agent/check/register', { Name: 'alive', TTL: '1h', Status: 'passing' });
  await hold('checked', { Checks: ['alive'] });
  await consul(`PUT kv/released?release=${await hold('released')}`);
  const id = await hold('job/.lock');
  expect(reasons()).toEqual([]);
  await remove();
  expect(reasons()).toEqual([expect.stringMatching(/holds job\/.lock .* n2 was removed.$/)]);
  expect((await run('doctor')).out).toContain(`/v1/session/destroy/${id}`);
  expect((await consul('GET kv/job/.lock')).text).toContain(id);
  await consul(`PUT session/destroy/${id}`);
  expect(reasons()).toEqual([]);
});

it('tells the sessions of a replaced member from those of its replacement', async () => {
  const { add, hold, reasons, remove } = await start();
  await hold('old');
  expect(reasons()).toEqual([]);
  await remove();
  await add(3n);
  await hold('new');
  expect(reasons()).toEqual([expect.stringMatching(/holds old .* was removed.$/)]);
});
