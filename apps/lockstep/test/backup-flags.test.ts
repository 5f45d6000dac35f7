import { pino } from 'pino';
import { expect, test } from 'vitest';
import { prepareBackup } from '../src/member/backup.ts';
import { resolveSettings } from '../src/settings/settings.ts';

const prepare = async (file: Record<string, string>) =>
  prepareBackup(resolveSettings({}, {}, file), pino({ enabled: false }));

test.each([
  [{ 'backup-to': 'https://s3.example/bucket' }, /--backup-to.*use s3:\/\/BUCKET\/PREFIX/],
  [{ 'backup-to': 's3://id:hunter2@bucket' }, /--backup-to.*AWS_\* environment variables/],
  [{ 'backup-to': 'data/backup', 'data-dir': './data/' }, /--backup-to.*it is in --data-dir/],
  [{ 'backup-encrypt-to': 'age1hunter2' }, /--backup-encrypt-to.*needs --backup-to/],
  [{ 'backup-to': 'b', 'backup-encrypt-to': 'age1hunter2' }, /not an age public key/],
  [{ 'backup-to': 'b', 'backup-encrypt-to': 'AGE-SECRET-KEY-1hunter2' }, /this is a secret key/],
  [{ 'backup-to': 'b', 'backup-retention': '7' }, /backup-retention.*accepts 60s to/],
])('%j is refused with its cause, and no secret is repeated', async (file, cause) => {
  const { message } = await prepare(file).then(
    () => new Error('accepted'),
    (error: Error) => error,
  );
  expect(message).toMatch(cause);
  expect(message).not.toContain('hunter2');
});

test('a backup runs only with a target, which may lie beside the data directory', async () => {
  expect(await prepare({})).toBeUndefined();
  expect(await prepare({ 'backup-to': 'data-backup', 'data-dir': 'data' })).toBeDefined();
});
