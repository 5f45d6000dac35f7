import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { StateReader, Transaction } from '@lockstep/state-machine';
import { cacheBytesMax, notePressure } from '@lockstep/state-machine';
import type { SessionCommand } from '../local/client-session.ts';
import { ownerAfterKeys } from '../local/locks/removal.ts';
import { runScript, scripts } from '../scripting/lua.ts';
import type { CommandFlag, Execution, TenantRule } from '../state/command.ts';
import { evaluatedScriptsMax, scriptKeyspace, scriptUseKeyspace } from '../state/keyspaces.ts';
import { type ScriptIndex, type ScriptUses, scriptBytes } from '../state/script-index.ts';
import { writing } from '../values/access.ts';
import { CommandError, NO_SCRIPT } from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { error, OK, type Reply } from '../wire/reply.ts';
import { sha1 } from '../wire/sha1.ts';
import { container, countedKeys, FOR_LOCKS, noKeys, READ, WRITE } from './row.ts';

/** `… numkeys key… arg…`; throws Redis' errors. */
function parseKeyCount(argv: readonly ByteString[]): number {
  const count = clampInteger(requireInteger(argv[2]!));
  if (count > argv.length - 3) {
    throw new CommandError("ERR Number of keys can't be greater than number of args");
  }
  if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
  return count;
}

function keysOfCall(argv: readonly ByteString[]): readonly ByteString[] | undefined {
  const count = Number(argv[2]);
  if (!Number.isInteger(count) || count < 0 || count > argv.length - 3) return undefined;
  return argv.slice(3, 3 + count);
}

/** A longer script is not hashed outside the log, where no budget counts the work. */
const DIGESTED_BYTES_MAX = 64 * 1024;

/** Caches a script for EVALSHA on any member. A read-only execution cannot. */
export function remember(
  execution: Execution,
  sha: ByteString,
  body: ByteString,
  loaded: boolean,
): void {
  const { tx } = execution;
  if (tx === undefined || tx.readOnly) return;
  const present = tx.get(scriptKeyspace, sha);
  if (present?.value.loaded === true) return;
  const uses = tx.index<ScriptUses>(scriptUseKeyspace);
  if (present === undefined && !loaded) makeRoom(tx, uses);
  const [sender, owner] = [execution.tenant?.id ?? 0, present?.value.tenant ?? 0];
  if (present === undefined && sender !== 0) freeBytes(tx, uses, scriptBytes(body));
  if (present === undefined) tx.put(scriptKeyspace, sha, { body, loaded, tenant: sender });
  else if (loaded || (owner !== 0 && owner !== sender)) {
    tx.put(scriptKeyspace, sha, { body, loaded, tenant: 0 });
  }
  if (tx.featureLevel < SINCE.scriptRecency) return;
  if (loaded) tx.delete(scriptUseKeyspace, sha);
  else if (uses.latest === 0 || uses.of(sha) !== uses.latest) {
    tx.put(scriptUseKeyspace, sha, uses.latest + 1);
  }
}

function makeRoom(tx: Transaction, uses: ScriptUses): void {
  const index = tx.index<ScriptIndex>(scriptKeyspace);
  const oldest = index.size >= tx.option(evaluatedScriptsMax) ? index.oldest(uses) : undefined;
  if (oldest === undefined) return;
  tx.delete(scriptKeyspace, oldest);
  tx.delete(scriptUseKeyspace, oldest);
}

/** No quota counts scripts, so a tenant's script must not take the cache above its size limit. */
function freeBytes(tx: Transaction, uses: ScriptUses, bytes: number): void {
  const index = tx.index<ScriptIndex>(scriptKeyspace);
  const keptMax = Math.max(cacheBytesMax(tx), index.bytes, bytes) - bytes;
  while (index.bytes > keptMax) {
    const oldest = index.oldest(uses, true)!;
    notePressure(tx, tx.delete(scriptKeyspace, oldest)!.value.tenant ?? 0, 'scripts');
    tx.delete(scriptUseKeyspace, oldest);
  }
}

/** An EVAL_RO with a new script enters the log, since EVALSHA_RO may follow on any member. */
function bringsScript(reader: StateReader, [, body = '']: readonly ByteString[]): boolean {
  return body.length > DIGESTED_BYTES_MAX || reader.get(scriptKeyspace, sha1(body)) === undefined;
}

function evaluate(readOnly: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const keyCount = parseKeyCount(argv);
    const script = scripts.get(execution, argv[1]!);
    if (!('sha' in script)) return script;
    const isKept = !readOnly || execution.reader.featureLevel >= SINCE.scriptRecency;
    if (isKept) remember(execution, script.sha, argv[1]!, false);
    return runScript(execution, script, argv, keyCount, readOnly);
  };
}

function evaluateSha(readOnly: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const keyCount = parseKeyCount(argv);
    const { reader } = execution;
    const sha = argv[1]!;
    const record = reader.get(scriptKeyspace, sha) ?? reader.get(scriptKeyspace, sha.toLowerCase());
    if (record === undefined) return error(NO_SCRIPT);
    const script = scripts.get(execution, record.value.body);
    if (!('sha' in script)) return script;
    return runScript(execution, script, argv, keyCount, readOnly);
  };
}

function load(execution: Execution, argv: readonly ByteString[]): Reply {
  const script = scripts.get(execution, argv[2]!);
  if (!('sha' in script)) return script;
  // A tenant's scripts count against no quota, so they can be evicted.
  remember(execution, script.sha, argv[2]!, execution.tenant === undefined);
  return script.sha;
}

function exists(execution: Execution, argv: readonly ByteString[]): Reply {
  return argv
    .slice(2)
    .map((sha) => (execution.reader.get(scriptKeyspace, sha.toLowerCase()) === undefined ? 0 : 1));
}

function flush(execution: Execution, argv: readonly ByteString[]): Reply {
  const mode = argv[2]?.toUpperCase();
  if (argv.length > 3 || (mode !== undefined && mode !== 'SYNC' && mode !== 'ASYNC')) {
    throw new CommandError('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
  }
  writing(execution).clear(scriptKeyspace);
  writing(execution).clear(scriptUseKeyspace);
  return OK;
}

export function evalSpec(
  name: string,
  readOnly: boolean,
  summary: string,
  run: NonNullable<SessionCommand['run']>,
): SessionCommand {
  const flags = ['noscript', 'stale', readOnly ? 'readonly' : 'write', 'movablekeys'] as const;
  return {
    name,
    arity: -3,
    flags,
    ...countedKeys(2, keysOfCall, readOnly ? 'RO access' : 'RW access update'),
    categories: ['scripting'],
    isDataless: true,
    ...FOR_LOCKS,
    removal: readOnly ? undefined : ownerAfterKeys,
    summary,
    run,
    identified: true,
  };
}

function subcommand(
  name: string,
  arity: number,
  own: readonly CommandFlag[],
  tenants: TenantRule,
  summary: string,
): SessionCommand {
  const facts = { ...noKeys(tenants), categories: ['scripting'], isDataless: true } as const;
  return { name: `script|${name}`, arity, flags: ['noscript', ...own], ...facts, summary };
}

export const scriptCommands: readonly SessionCommand[] = [
  evalSpec('eval', false, 'Runs a script.', evaluate(false)),
  evalSpec('evalsha', false, 'Runs a script by its digest.', evaluateSha(false)),
  {
    ...evalSpec('eval_ro', true, 'Runs a script that only reads.', evaluate(true)),
    keeps: bringsScript,
  },
  evalSpec('evalsha_ro', true, 'Runs a script that only reads, by its digest.', evaluateSha(true)),
  container('script', ['scripting'], 'Looks after the scripts kept by the cluster.', [
    {
      ...subcommand('load', 3, WRITE, 'open', 'Keeps a script and returns its digest.'),
      run: load,
    },
    { ...subcommand('exists', -3, READ, 'open', 'Tells which digests are known.'), run: exists },
    { ...subcommand('flush', -2, WRITE, 'closed', 'Forgets all scripts.'), run: flush },
    {
      ...subcommand(
        'kill',
        2,
        [],
        'closed',
        'Scripts end by their budget of steps: there is never one to kill.',
      ),
      local: () => error('NOTBUSY No scripts in execution right now.'),
    },
  ]),
];
