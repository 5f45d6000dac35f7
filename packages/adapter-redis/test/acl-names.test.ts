import { expect, it } from 'vitest';
import { commandTable } from '../src/commands/command-table.ts';
import { connected } from './connected.ts';

async function callerAt(level?: number): Promise<(line: string) => Promise<string>> {
  const { client } = await connected({}, undefined, level);
  return (line) => client.call(...line.split(' '));
}

it('accepts a rule for every command and subcommand', async () => {
  const call = await callerAt();
  for (const spec of commandTable.values()) {
    for (const { name } of [spec, ...(spec.subcommands?.values() ?? [])]) {
      expect(await call(`ACL SETUSER app reset +${name} -${name}`)).toBe('+OK\r\n');
    }
  }
});

it('enforces rules that name acl, and keeps an administrator', async () => {
  const call = await callerAt();
  expect(await call('ACL SETUSER app on >pw ~* +@all -acl +acl|whoami')).toBe('+OK\r\n');
  expect(await call('ACL SETUSER default -acl')).toContain('No user would be left');
  await call('AUTH app pw');
  expect(await call('ACL WHOAMI')).toBe('$3\r\napp\r\n');
  expect(await call('ACL SETUSER app +acl')).toMatch(/^-NOPERM/);
});

it('refuses them at level 6, as 0.6.0 does', async () => {
  const call = await callerAt(6);
  expect(await call('ACL SETUSER app -acl')).toContain('Unknown command or category name');
});
