// Builds the rows of the command table. The types ask for every fact that a command must state.
import type { LocalCommand, SessionCommand } from '../local/client-session.ts';
import type {
  Category,
  CommandFlag,
  CommandSpec,
  DataCommand,
  KeyPositions,
  KeySearch,
  KeyUse,
  TenantRule,
} from '../state/command.ts';

export const READ = ['readonly'] as const;
export const READ_FAST = ['readonly', 'fast'] as const;
export const WRITE = ['write'] as const;
export const WRITE_FAST = ['write', 'fast'] as const;
export const GROW = ['write', 'denyoom'] as const;
export const GROW_FAST = ['write', 'denyoom', 'fast'] as const;

export const ALL_KEYS: KeyPositions = [1, -1, 1];
export const TWO_KEYS: KeyPositions = [1, 2, 1];
/** The key after a subcommand's name. */
export const SUBCOMMAND_KEY: KeyPositions = [2, 2, 1];

/** Where a command's keys are, and who may use them. */
export type Keys = Pick<CommandSpec, 'keys' | 'access' | 'tenants' | 'keysOf' | 'search'>;

/** What a write means for locks. */
export type Effects = Pick<CommandSpec, 'bridged' | 'removal'>;

/** For a write that no lock library uses. It is refused on a bridged key. */
export const NOT_FOR_LOCKS: Effects = {
  bridged: { refused: 'OtherType' },
  removal: undefined,
};

/** For a write that may take or renew a lock of any type, and names no owner. */
export const FOR_LOCKS: Effects = { ...NOT_FOR_LOCKS, bridged: { served: 'any' } };

export function keysAt(keys: KeyPositions, ...access: CommandSpec['access']): Keys {
  return { keys, access, tenants: 'keys' };
}

/** One key, in the first argument. */
export const oneKey = (use: KeyUse): Keys => keysAt([1, 1, 1], use);

/** Keys that follow their number, which is the argument `countAt`. */
export function countedKeys(
  countAt: number,
  keysOf: NonNullable<CommandSpec['keysOf']>,
  use: KeyUse,
  step = 1,
): Keys {
  const search: KeySearch = { countAt, step };
  return { ...keysAt([0, 0, 0], use), keysOf, search: [search] };
}

export function noKeys(tenants: TenantRule): Keys & Effects {
  return { keys: [0, 0, 0], access: ['RO access'], tenants, ...NOT_FOR_LOCKS };
}

type Builder<Flags, Last extends unknown[]> = (
  name: string,
  arity: number,
  flags: Flags,
  keys: Keys,
  summary: string,
  run: DataCommand,
  ...last: Last
) => SessionCommand;

type More = Partial<SessionCommand>;

export interface Family {
  readonly read: Builder<readonly ['readonly', ...CommandFlag[]], [more?: More]>;
  readonly write: Builder<readonly ['write', ...CommandFlag[]], [more: Effects & More]>;
}

/** Builders for commands on data that have the same ACL categories and feature level. */
export function family(categories: readonly Category[], level?: number): Family {
  const shared = { ...NOT_FOR_LOCKS, categories, ...(level !== undefined && { level }) };
  const row: Builder<readonly CommandFlag[], [more?: More]> = (
    name,
    arity,
    flags,
    keys,
    summary,
    run,
    more,
  ) => ({ ...shared, name, arity, flags, ...keys, summary, run, ...more });
  return { read: row, write: row };
}

/** A command that only has subcommands. Its HELP is in `categories`. */
export function container(
  name: string,
  categories: readonly Category[],
  summary: string,
  rows: readonly SessionCommand[],
): SessionCommand {
  const subcommands = new Map(rows.map((row) => [row.name.slice(name.length + 1), row]));
  return { name, arity: -2, flags: [], ...noKeys('closed'), categories, summary, subcommands };
}

/** A subcommand of CLIENT. */
export function clientRow(
  name: string,
  arity: number,
  tenants: TenantRule,
  summary: string,
  local: LocalCommand,
  more?: More,
): SessionCommand {
  return {
    name: `client|${name}`,
    arity,
    flags: ['noscript', 'loading', 'stale'],
    ...noKeys(tenants),
    categories: ['connection'],
    summary,
    local,
    exclusive: true,
    ...more,
  };
}
