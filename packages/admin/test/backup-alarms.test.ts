import type { StateView } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import { expect, test } from 'vitest';
import type { BackupView, ClusterView } from '../src/api.ts';
import { backupAlarms, backupRoute } from '../src/backup/monitoring.ts';
import { viewForTenant } from '../src/tenants/monitoring.ts';

const backup: BackupView = {
  target: 's3://bucket/prefix',
  encrypted: true,
  uploader: 'n1',
  newest: { at: 1, revision: 2 },
  behindMs: 10_000,
  behindRevisions: 3,
  failures: 0,
  without: [],
};

test.each<[Partial<BackupView>, string[]]>([
  [{}, []],
  [
    { damage: { at: 1, reason: 'x is missing' }, newest: undefined, behindMs: 99_000 },
    ['error backup-damaged: The backup is damaged: x is missing.'],
  ],
  [
    { damage: { at: Date.now(), reason: 'x is missing' } },
    [expect.stringMatching(/^warning backup-damaged: The backup was damaged: x is missing/)],
  ],
  [{ damage: { at: 1, reason: 'x is missing' } }, []],
  [{ unchecked: 'pending' }, [expect.stringMatching(/^warning backup-unchecked/)]],
  [{ unchecked: 'overdue' }, [expect.stringMatching(/^error backup-unchecked/)]],
  [{ behindMs: 16_000 }, ['error backup-behind: The backup lacks the changes of the last 16 s.']],
  [
    { behindMs: 16_000, newest: undefined },
    ['error backup-behind: The backup has not stored or found a snapshot yet.'],
  ],
  [
    { differs: 'target' },
    ["warning backup-target: n2 does not find the cluster's backup in s3://bucket/prefix."],
  ],
  [
    { differs: 'keys' },
    ['warning backup-keys: n2 has other public keys for the backup than another member.'],
  ],
  [
    { without: ['n3'] },
    ['warning backup-missing: The backup does not run on n3, so it may get a gap.'],
  ],
])('a backup with %j raises its alarm', (change, expected) => {
  const alarms = backupAlarms('n2', { ...backup, ...change });
  expect(alarms.map(({ level, id, reason }) => `${level} ${id}: ${reason}`)).toEqual(expected);
});

test('the status has the alarms of its own moment, not those of the last tick', async () => {
  const alarms = backupAlarms('n2', {
    ...backup,
    newest: undefined,
    damage: { at: 1, reason: '' },
  });
  const view = { backup: { ...backup, unchecked: 'overdue' }, alarms } as unknown as ClusterView;
  const answer = backupRoute(() => view).answer as () => Promise<unknown>;
  expect(await answer()).toMatchObject({ alarms: [{ id: 'backup-unchecked' }] });
});

test('the status has an error as soon as it shows that the backup is far behind', async () => {
  const view = { backup: { ...backup, behindMs: 95_000 }, alarms: [] } as unknown as ClusterView;
  const answer = backupRoute(() => view).answer as () => Promise<unknown>;
  expect(await answer()).toMatchObject({ alarms: [{ id: 'backup-behind', level: 'error' }] });
});

test('a tenant does not learn where the backup is', () => {
  const alarms = backupAlarms('n2', { ...backup, differs: 'target' });
  const view = viewForTenant(
    { backup, alarms } as unknown as ClusterView,
    {} as StateView,
    {} as Tenant,
  );
  expect(JSON.stringify(view)).not.toContain('bucket');
});

test('the advice after damage ends with a command that can be pasted', () => {
  const damage = { at: Date.now(), reason: 'a piece is missing' };
  const [alarm] = backupAlarms('n1', { ...backup, target: '/my share', damage });
  expect(alarm!.remedy).toMatch(/: lockstep backup verify '\/my share' --decrypt-with KEY_FILE$/);
});
