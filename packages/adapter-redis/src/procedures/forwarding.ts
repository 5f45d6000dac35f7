// The steps of a move from an old Redis. See docs/decisions/0021-redis-cut-over.md.
import {
  BinaryFormatError,
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  SINCE,
  UnknownFormatError,
  utf8Bytes,
  utf8Text,
  whole,
  writeCommandHead,
} from '@lockstep/model';
import {
  bindingsOf,
  type Procedure,
  type StateReader,
  type Transaction,
} from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { MEMBER } from '../acl/user-table.ts';
import { remember } from '../commands/script.ts';
import { freeDropped } from '../state/collections.ts';
import {
  type Address,
  accessKeyspace,
  accessOf,
  addressText,
  type ConnectionSecrets,
  type CutOverPlan,
  type CutOverResult,
  type FencedServer,
  type Forwarding,
  forwardingKeyspace,
  forwardingOf,
  isActive,
  isSameAddress,
  type OldServer,
  type Use,
  withUse,
} from '../state/forwarding.ts';
import { DATABASES } from '../state/keyspace-numbers.ts';
import { redisKeyspaces } from '../state/keyspaces.ts';
import { normalizeNotifyFlags, notifyKeyspaceEvents } from '../state/notification.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import { error, type Reply } from '../wire/reply.ts';
import { sha1 } from '../wire/sha1.ts';
import { CommandExecution, runCommand } from './execution.ts';

export type AttemptStep =
  | { readonly kind: 'stop' | 'claim' | 'held' }
  | { readonly kind: 'begin'; readonly plan: CutOverPlan }
  | { readonly kind: 'fence'; readonly servers: readonly FencedServer[] }
  | { readonly kind: 'switch'; readonly result: CutOverResult; readonly notifyFlags: string }
  | { readonly kind: 'undo'; readonly failure: string }
  | { readonly kind: 'restored'; readonly servers: readonly Address[] };

export type Step =
  | { readonly kind: 'forward'; readonly server: OldServer; readonly secrets: ConnectionSecrets }
  | { readonly kind: 'script'; readonly body: ByteString; readonly isLoaded: boolean }
  | { readonly kind: 'use'; readonly since: number; readonly use: Use }
  | (AttemptStep & { readonly attempt: number });

const STEP_KINDS = 'forward script use stop begin claim held fence switch undo restored'.split(' ');

export const SUPERSEDED = 'the state of forwarding has changed meanwhile; see `lockstep status`';

export const ALREADY_DONE =
  'the cut-over is already done. If all programs have gone back to the old server, run FLUSHALL ' +
  "at Lockstep's Redis port to delete its outdated keys, and start again with --forward";

const executionOf = (tx: Transaction, db = 0): CommandExecution => {
  const { time, wall } = tx;
  return new CommandExecution({ reader: tx, tx, time, wall, db, principal: MEMBER, nested: true });
};

/** Why forwarding to this server cannot start. */
export function forwardRefusal(reader: StateReader, server: OldServer): string | undefined {
  const record = forwardingOf(reader);
  if (record !== undefined && isActive(record)) {
    const isSame =
      isSameAddress(record.server, server) &&
      record.server.sentinel?.master === server.sentinel?.master;
    return isSame ? undefined : `the cluster already forwards to ${addressText(record.server)}`;
  }
  const keys = redisKeyspaces.reduce((sum, keyspace) => sum + reader.size(keyspace), 0);
  if (keys > 0) {
    const advice = record?.phase === 'switched' ? ALREADY_DONE : 'delete them first';
    return `forwarding would hide Lockstep's own Redis keys (${keys}); ${advice}`;
  }
  const tables = new Set(redisKeyspaces.map(({ id }) => id));
  if (bindingsOf(reader).some(({ places }) => places.some((one) => tables.has(one.keyspace)))) {
    return 'forwarding would bypass bridges with a Redis place; see `lockstep bridge list`';
  }
  const tenants = tenantsOf(reader).all();
  if (
    tenants.some((tenant) => tenant.database || tenant.prefixes('read', REDIS_NAMES).length > 0)
  ) {
    return 'forwarding would bypass tenants that use Redis; see `lockstep tenant list`';
  }
  return undefined;
}

function start(tx: Transaction, server: OldServer, secrets: ConnectionSecrets): Forwarding {
  const record = forwardingOf(tx);
  tx.put(accessKeyspace, '', { ...accessOf(tx), secrets });
  if (record !== undefined && isActive(record)) return { ...record, server };
  const attempt = (record?.attempt ?? 0) + 1;
  const recorded = tx.featureLevel >= SINCE.redisCutOverReport && { isRecorded: true };
  return { phase: 'forwarding', server, attempt, since: attempt, ...recorded };
}

function setFenced(tx: Transaction, without: readonly Address[], added: readonly FencedServer[]) {
  const { secrets, fenced } = accessOf(tx);
  const kept = fenced.filter((one) => !without.some((other) => isSameAddress(one, other)));
  tx.put(accessKeyspace, '', { secrets, fenced: [...kept, ...added] });
}

/** The next record. Undefined, with nothing written, if the step does not fit the phase. */
function advance(tx: Transaction, record: Forwarding, step: AttemptStep): Forwarding | undefined {
  const { cutOver, ...rest } = record;
  const { phase, attempt } = record;
  if (cutOver === undefined) {
    if (step.kind === 'restored' && isActive(record)) {
      setFenced(tx, step.servers, []);
      return { ...rest, phase: 'forwarding' };
    }
    if (phase !== 'forwarding') return undefined;
    if (step.kind === 'stop') return { ...rest, phase: 'stopped' };
    if (step.kind !== 'begin') return undefined;
    const begun = { plan: step.plan, isClaimed: false, held: [] };
    return { ...rest, phase: 'holding', attempt: attempt + 1, cutOver: begun };
  }
  switch (step.kind) {
    case 'claim':
      return cutOver.isClaimed ? undefined : { ...rest, cutOver: { ...cutOver, isClaimed: true } };
    case 'held':
      return { ...rest, cutOver: { ...cutOver, held: [...new Set([...cutOver.held, tx.origin])] } };
    case 'fence':
      setFenced(tx, step.servers, step.servers);
      return record;
    case 'switch': {
      const flags = normalizeNotifyFlags(step.notifyFlags);
      if (flags && tx.option(notifyKeyspaceEvents) === '')
        tx.setOption(notifyKeyspaceEvents, flags);
      return { ...rest, phase: 'switched', result: step.result };
    }
    case 'undo': {
      runCommand(executionOf(tx), ['FLUSHALL']);
      const result = { attempt, failure: step.failure };
      return { ...rest, phase: 'undoing', attempt: attempt + 1, result };
    }
    default:
      return undefined;
  }
}

/** Returns why the step was refused, or undefined. */
export const forwardingStep: Procedure<Step, string | undefined> = {
  id: ProcedureFamily.Redis + 7,
  version: 1,
  since: SINCE.redisCutOver,
  name: 'redis.forwardingStep',
  readOnly: false,
  decode: whole((reader) => {
    const text = utf8Text(reader.bytes());
    let step: Step | null;
    try {
      step = JSON.parse(text);
    } catch {
      throw new BinaryFormatError('a step of forwarding is not JSON');
    }
    if (step !== null && STEP_KINDS.includes(step.kind)) return step;
    throw new UnknownFormatError('a step of forwarding is of an unknown kind');
  }),
  run(tx, step) {
    if (step.kind === 'script') {
      remember(executionOf(tx), sha1(step.body), step.body, step.isLoaded);
      return undefined;
    }
    const record = forwardingOf(tx);
    let next: Forwarding | undefined;
    if (step.kind === 'forward') {
      const refusal = forwardRefusal(tx, step.server);
      if (refusal !== undefined) return refusal;
      next = start(tx, step.server, step.secrets);
    } else if (step.kind === 'use') {
      const fits = record?.since === step.since;
      next = fits && isActive(record) ? withUse(tx, record, step.use) : undefined;
      if (next === undefined) return undefined;
    } else if (record?.attempt === step.attempt) next = advance(tx, record, step);
    if (next === undefined) return SUPERSEDED;
    tx.put(forwardingKeyspace, '', next);
    if (!isActive(next)) tx.delete(accessKeyspace, '');
    return undefined;
  },
};

export interface CopyBatch {
  readonly attempt: number;
  readonly db: number;
  readonly commands: readonly (readonly ByteString[])[];
}

/** Writes copied keys. Clients cannot see them before the switch. */
export const forwardingCopy: Procedure<CopyBatch, Reply[]> = {
  id: ProcedureFamily.Redis + 8,
  version: 1,
  since: SINCE.redisCutOver,
  name: 'redis.forwardingCopy',
  readOnly: false,
  decode: whole((reader) => {
    const list = <T>(read: () => T): T[] => {
      const items: T[] = [];
      for (let left = reader.varint(); left > 0; left--) items.push(read());
      return items;
    };
    const [attempt, db] = [reader.varint(), reader.u8()];
    if (db >= DATABASES) throw new UnknownFormatError(`Redis database ${db} is unknown`);
    return { attempt, db, commands: list(() => list(() => reader.byteString())) };
  }),
  run(tx, { attempt, db, commands }) {
    const record = forwardingOf(tx);
    if (record?.phase !== 'holding' || record.attempt !== attempt) {
      return commands.map(() => error(`ABORTED ${SUPERSEDED}`));
    }
    const execution = executionOf(tx, db);
    const replies = commands.map((argv) => runCommand(execution, argv));
    freeDropped(tx);
    return replies;
  },
};

export function encodeStep(step: Step): Uint8Array {
  const { id, version } = forwardingStep;
  const json = utf8Bytes(JSON.stringify(step));
  return writeCommandHead(new BinaryWriter(256), id, version).bytes(json).copy();
}

export function encodeCopy({ attempt, db, commands }: CopyBatch): Uint8Array {
  const { id, version } = forwardingCopy;
  const writer = writeCommandHead(new BinaryWriter(65_536), id, version);
  writer.varint(attempt).u8(db).varint(commands.length);
  for (const argv of commands) {
    writer.varint(argv.length);
    for (const word of argv) writer.byteString(word);
  }
  return writer.copy();
}
