// Apply checks permissions by the rows of the command table, so a released row must not change.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Tenant } from '@lockstep/tenants';
import { expect, it } from 'vitest';
import * as access from '../../packages/adapter-redis/src/acl/access.ts';
import * as tenants from '../../packages/adapter-redis/src/acl/tenant-access.ts';
import * as users from '../../packages/adapter-redis/src/acl/user.ts';
import * as table from '../../packages/adapter-redis/src/commands/command-table.ts';
import type { SessionCommand } from '../../packages/adapter-redis/src/local/client-session.ts';
import { PREVIOUS, previousBuild, RELEASES } from '../support/previous-build.ts';

type Adapter = typeof access & typeof tenants & typeof users & typeof table;

const LEVEL = RELEASES.at(-1)!.featureLevel;
const MODULES = ['acl/access', 'acl/tenant-access', 'acl/user', 'commands/command-table'];
const ARGUMENTS = ['a b c d e', '2 a b c', 'x 2 a b', 'a 1 GET', 'a STORE b', 'STREAMS a b 0 0'];
const KEY_RULES = ['%R~*', '%W~*', '%R~a %W~b', '%W~a %R~b', '&a'];
const TENANTS = [
  { may: () => false },
  { may: (use: string) => use === 'read' },
  { may: () => true, database: 0 },
].map((own) => ({
  uses: () => true,
  mayUnder: () => false,
  prefixes: () => [],
  refusal: () => 'refused',
  ...own,
}));

/** What an adapter says about a command, and whom it lets run it. */
function factsOf(adapter: Adapter, name: string): unknown {
  const resolve = (argv: readonly string[]) => adapter.resolveCommand(argv, LEVEL);
  const ask = (...argv: string[]) => (resolve(argv) as SessionCommand).local!(null!, argv);
  const [info] = ask('command', 'info', name) as [unknown[]];
  const { items } = info[6] as { items: { text: string }[] };
  const rules = [
    ...items.map(({ text }) => `~* &* +${text}`),
    ...KEY_RULES.map((rule) => `+@all ${rule}`),
  ];
  const callers = [
    ...rules
      .map((rule) => rule.split(' ').reduce(adapter.modifyUser, adapter.NEW_USER))
      .map(({ selectors }) => new adapter.Access(selectors)),
    ...TENANTS.map((tenant) => new adapter.TenantAccess(tenant as unknown as Tenant, 0, LEVEL)),
  ];
  const requests = ARGUMENTS.map((line) => {
    const words = [...name.split('|'), ...line.split(' ')];
    const arity = info[1] as number;
    const argv = arity > 0 ? words.slice(0, arity) : words;
    const spec = resolve(argv);
    if ('kind' in spec) return spec;
    const refusals = callers.map((caller) => caller.refuses(spec, argv, resolve));
    return [ask('command', 'getkeysandflags', ...argv), refusals];
  });
  // The last element lists the subcommands, of which there may be new ones.
  return { info: info.slice(0, -1), requests };
}

const { main, missing } = previousBuild();

it.skipIf(missing !== undefined)(
  `describes and authorizes each Redis command as ${PREVIOUS} does`,
  async () => {
    const dist = join(main!, '../../../../packages/adapter-redis/dist');
    const modules = MODULES.map(
      (path) => import(/* @vite-ignore */ pathToFileURL(join(dist, `${path}.js`)).href),
    );
    const before: Adapter = Object.assign({}, ...(await Promise.all(modules)));
    const now: Adapter = { ...access, ...tenants, ...users, ...table };
    for (const spec of before.commandTable.values()) {
      for (const { name } of [spec, ...(spec.subcommands?.values() ?? [])]) {
        expect(factsOf(now, name), name).toEqual(factsOf(before, name));
      }
    }
  },
);
