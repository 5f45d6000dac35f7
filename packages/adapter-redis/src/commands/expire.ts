import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  hasStrictBindings,
  isMirrorKey,
  lockPlaceAt,
  TURN_MS_OPTION,
} from '@lockstep/state-machine';
import type { CommandSpec, Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import type { RedisRecord } from '../state/value.ts';
import { deleteKey, setExpiry, textOf } from '../values/access.ts';
import {
  absoluteExpiryMs,
  anyExpiry,
  type Expiry,
  type ExpiryUnit,
  millisecondsLeft,
} from '../values/expiry.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import type { Reply } from '../wire/reply.ts';
import { requiresValue, revealsValue } from './comparing.ts';
import { FOR_LOCKS, family, oneKey, READ_FAST, WRITE_FAST } from './row.ts';

interface Conditions {
  nx: boolean;
  xx: boolean;
  gt: boolean;
  lt: boolean;
  /** IFEQ: the value that the key must have, as when an owner extends its lock. */
  text?: ByteString;
}

function parseConditions({ reader }: Execution, argv: readonly ByteString[]): Conditions {
  const found: Conditions = { nx: false, xx: false, gt: false, lt: false };
  for (let i = 3; i < argv.length; i++) {
    const word = argv[i]!.toLowerCase();
    if (word === 'nx' || word === 'xx' || word === 'gt' || word === 'lt') found[word] = true;
    else if (word === 'ifeq' && reader.featureLevel >= SINCE.redisComparisons) {
      const text = argv[++i];
      if (text === undefined) throw new CommandError(SYNTAX_ERROR);
      found.text = text;
    } else throw new CommandError(`ERR Unsupported option ${argv[i]!}`);
  }
  if (found.nx && (found.xx || found.gt || found.lt)) {
    throw new CommandError('ERR NX and XX, GT or LT options at the same time are not compatible');
  }
  if (found.gt && found.lt) {
    throw new CommandError('ERR GT and LT options at the same time are not compatible');
  }
  return found;
}

/** No deadline counts as infinitely late. */
function admits(conditions: Conditions, record: RedisRecord, expiry: Expiry): boolean {
  const { deadline } = record;
  if (conditions.text !== undefined && textOf(record) !== conditions.text) return false;
  if (conditions.nx && deadline !== 0) return false;
  if (conditions.xx && deadline === 0) return false;
  if (conditions.gt && (deadline === 0 || laterBy(expiry, record) <= 0)) return false;
  if (conditions.lt && deadline !== 0 && laterBy(expiry, record) >= 0) return false;
  return true;
}

/** Compares two absolute times directly, since their deadlines depend on each entry's clocks. */
function laterBy(expiry: Expiry, record: RedisRecord): number {
  const before = record.value.absolute;
  if (expiry.absolute !== undefined && before?.deadline === record.deadline) {
    return expiry.absolute.wallMs - before.wallMs;
  }
  return expiry.deadline - record.deadline;
}

function expire(unit: ExpiryUnit, name: string) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const conditions = parseConditions(execution, argv);
    const expiry = anyExpiry(execution, unit, argv[2]!, name);
    const record = execution.get(argv[1]!);
    if (record === undefined || !admits(conditions, record, expiry)) return 0;
    if (expiry.past) {
      deleteKey(execution, argv[1]!);
      return 1;
    }
    setExpiry(execution, argv[1]!, record, expiry);
    execution.notify('g', 'expire', argv[1]!);
    return 1;
  };
}

function remaining(show: (execution: Execution, record: RedisRecord) => number) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const record = execution.get(argv[1]!);
    if (record === undefined) return -2;
    const { reader, db, time } = execution;
    const isAsked = execution.inScript && show === millisecondsLeft && record.deadline === 0;
    // The script of Redisson's fenced lock mistakes a PTTL of -1 for a grant.
    const misleads =
      isAsked && hasStrictBindings(reader) && lockPlaceAt(reader, keyspaceOf(db), argv[1]!);
    if (!misleads && !isMirrorKey(reader, keyspaceOf(db), argv[1]!)) return show(execution, record);
    // Redisson waits this long before it retries, and forever if there is no TTL.
    return show(execution, withDeadline(record, time + reader.option(TURN_MS_OPTION)));
  };
}

function withDeadline(record: RedisRecord, deadline: number): RedisRecord {
  const { value, createRevision, modRevision, version, token, lease } = record;
  return { value, createRevision, modRevision, version, token, lease, deadline };
}

function toSeconds(ms: number): number {
  return ms < 0 ? ms : Math.floor((ms + 500) / 1000);
}

function persist(execution: Execution, argv: readonly ByteString[]): Reply {
  const record = execution.get(argv[1]!);
  if (record === undefined || record.deadline === 0) return 0;
  setExpiry(execution, argv[1]!, record, undefined);
  execution.notify('g', 'persist', argv[1]!);
  return 1;
}

const { read, write } = family(['keyspace']);
const UPDATED = oneKey('RW update');

function expireSpec(name: string, unit: ExpiryUnit, summary: string): CommandSpec {
  return write(name, -3, WRITE_FAST, UPDATED, summary, expire(unit, name), {
    ...FOR_LOCKS,
    accessOf: (argv) => (revealsValue(argv) ? 'RW access update' : 'RW update'),
    checksOwner: requiresValue,
  });
}

function remainingSpec(
  name: string,
  summary: string,
  show: (execution: Execution, record: RedisRecord) => number,
): CommandSpec {
  return read(name, 2, READ_FAST, oneKey('RO access'), summary, remaining(show));
}

export const expireCommands: readonly CommandSpec[] = [
  expireSpec('expire', 'EX', 'Sets the expiry in seconds from now.'),
  expireSpec('pexpire', 'PX', 'Sets the expiry in milliseconds from now.'),
  expireSpec('expireat', 'EXAT', 'Sets the expiry as a Unix time in seconds.'),
  expireSpec('pexpireat', 'PXAT', 'Sets the expiry as a Unix time in milliseconds.'),
  remainingSpec('ttl', 'Seconds until the key expires.', (execution, record) =>
    toSeconds(millisecondsLeft(execution, record)),
  ),
  remainingSpec('pttl', 'Milliseconds until the key expires.', millisecondsLeft),
  remainingSpec('expiretime', 'Unix time in seconds at which the key expires.', (ex, record) =>
    toSeconds(absoluteExpiryMs(ex, record)),
  ),
  remainingSpec(
    'pexpiretime',
    'Unix time in milliseconds at which the key expires.',
    absoluteExpiryMs,
  ),
  write('persist', 2, WRITE_FAST, UPDATED, 'Removes the expiry of a key.', persist, FOR_LOCKS),
];
