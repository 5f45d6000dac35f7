// What Go and Java add to jobs and groups: a context or an interrupt that reaches the work, and Errors.
import { describe, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { isLong } from '../../support/rounds.ts';
import { LANGUAGES } from './programs.ts';
import { settle } from './shares.ts';
import { useStage } from './stage.ts';

const member = useMember();
const COMPILED = LANGUAGES.filter(({ has }) => has.includes('cancelled work'));

describe.runIf(isLong).each(COMPILED)('recipes in $language', ({ language, command }) => {
  let name: string;
  const { connect, queued } = useStage(command, member, (next) => {
    name = next;
  });
  const isJava = language.startsWith('Java');

  it.each([
    ['schedule', 'job/run'],
    ['share', 'partition/0'],
  ])('pass a cancellation of %s to the work, which keeps its lock', async (how, lock) => {
    const client = await connect();
    const call =
      how === 'share'
        ? client.share({ partitions: 1, onStop: 'stay' })
        : client.schedule({ every: 1000, onStop: 'stay' });
    await expect.poll(call.turns).toMatchObject([{ flags: 'valid' }]);
    await call.cancel();
    await expect.poll(call.turns).toMatchObject([{ flags: 'stopping signal valid' }]);
    await call.endsWith('pending');
    await call.end();
    await call.endsWith('ok');
    await queued(0, `${name}.${lock}`);
  });

  it('signal a moving partition after the grace, and no other', async () => {
    const first = (await connect({ grace: 100 })).share({ partitions: 2, onStop: 'stay' });
    await settle([first], 2);
    (await connect()).share({ partitions: 2 });
    const turns = async () => (await first.turns()).sort((a, b) => a.subject - b.subject);
    await expect.poll(turns).toMatchObject([{ flags: 'valid' }, { flags: 'stopping signal' }]);
  });

  it.runIf(isJava)('leave the group and every partition after an Error', async () => {
    const call = (await connect()).share({ partitions: 3 });
    await settle([call], 3);
    await call.end('fatal', 1);
    await call.endsWith('fatal');
    for (const prefix of ['partition', 'group/instances']) await queued(0, `${name}.${prefix}`);
  });

  it.runIf(isJava)('leave a run to the next instance after an Error', async () => {
    const first = (await connect()).schedule({ every: 1000 });
    await expect.poll(first.turns).toHaveLength(1);
    await first.end('fatal');
    await first.endsWith('fatal');
    const { subject } = (await first.turns())[0]!;
    const second = (await connect()).schedule({ every: 1000 });
    await expect.poll(second.turns).toMatchObject([{ subject, attempt: 2 }]);
  });
});
