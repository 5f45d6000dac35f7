import {
  type Allowance,
  type ByteString,
  LuaBudgetError,
  LuaTable,
  type LuaValue,
} from '@lockstep/lua';
import { error, pairsOf, type Reply, status } from '../wire/reply.ts';
import { doubleText, type Protocol } from '../wire/reply-writer.ts';

const INT64_MIN = -(2n ** 63n);
/** Deeper tables are refused, like at Redis's Lua stack limit. */
const DEPTH_MAX = 200;
const VALUE_STEPS = 12;
/** Steps per byte of an error or status, which is scanned for line breaks when written. */
export const LINE_STEPS = 4;

/** Converts a reply to a Lua value. Errors become tables with `err`. */
export function replyToLua(reply: Reply, protocol: Protocol): LuaValue {
  if (typeof reply === 'string' || typeof reply === 'number') return reply;
  if (typeof reply === 'bigint') return Number(reply);
  if (reply === null) return protocol === 3 ? undefined : false;
  if (isArray(reply)) return arrayToLua(reply, protocol);
  const resp3 = protocol === 3;
  switch (reply.kind) {
    case 'status':
      return LuaTable.fromObject({ ok: reply.text });
    case 'error':
      return LuaTable.fromObject({ err: reply.text });
    case 'null-array':
    case 'queued':
      return resp3 ? undefined : false;
    case 'map': {
      if (!resp3) return arrayToLua(reply.paired ? pairsOf(reply) : reply.items, protocol);
      const pairs = new LuaTable();
      for (let i = 0; i + 1 < reply.items.length; i += 2) {
        const key = replyToLua(reply.items[i]!, protocol);
        pairs.set(key, replyToLua(reply.items[i + 1]!, protocol));
      }
      return LuaTable.fromObject({ map: pairs });
    }
    case 'set': {
      if (!resp3) return arrayToLua(reply.items, protocol);
      const members = new LuaTable();
      for (const item of reply.items) members.set(replyToLua(item, protocol), true);
      return LuaTable.fromObject({ set: members });
    }
    case 'pairs':
      return arrayToLua(resp3 ? pairsOf(reply) : reply.items, protocol);
    case 'double':
      return resp3 ? LuaTable.fromObject({ double: reply.value }) : doubleText(reply.value);
    case 'boolean':
      return resp3 ? reply.value : reply.value ? 1 : 0;
    case 'big-number':
      return resp3 ? LuaTable.fromObject({ big_number: reply.text }) : reply.text;
    case 'verbatim':
      return reply.text;
    case 'push':
    case 'many':
      return arrayToLua(reply.items, protocol);
  }
}

function isArray(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function arrayToLua(items: readonly Reply[], protocol: Protocol): LuaTable {
  return LuaTable.fromArray(items.map((item) => replyToLua(item, protocol)));
}

export interface Conversion {
  /** Set by redis.setresp. */
  readonly protocol: Protocol;
  /** Charged for each value: a table that contains itself twice would expand to 2^200 values. */
  readonly allowance: Allowance | undefined;
}

function pay({ allowance }: Conversion, value: LuaValue, byteSteps = 1 / 16): void {
  if (allowance === undefined) return;
  allowance.steps -=
    VALUE_STEPS + (typeof value === 'string' ? Math.floor(value.length * byteSteps) : 0);
  if (value instanceof LuaTable) allowance.steps -= VALUE_STEPS + value.slotCount;
  if (allowance.steps < 0) throw new LuaBudgetError('steps');
}

/** Converts a script's result to a reply. Throws LuaBudgetError. */
export function luaToReply(value: LuaValue, conversion: Conversion, depth = 0): Reply {
  pay(conversion, value);
  switch (typeof value) {
    case 'undefined':
      return null;
    case 'boolean':
      if (conversion.protocol === 3) return { kind: 'boolean', value };
      return value ? 1 : null;
    case 'number':
      return truncate(value);
    case 'string':
      return value;
    default:
      if (!(value instanceof LuaTable)) return null;
      if (depth >= DEPTH_MAX) return error('ERR reached lua stack limit');
      return tableToReply(value, conversion, depth);
  }
}

/** Rounds toward zero. A value outside the 64-bit range becomes INT64_MIN, as on x86. */
function truncate(value: number): number | bigint {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole + 0;
  return Math.abs(whole) < 2 ** 63 ? BigInt(whole) : INT64_MIN;
}

function field(table: LuaTable, name: string, conversion: Conversion): LuaValue {
  const value = table.getString(name);
  if (typeof value === 'string') pay(conversion, value, LINE_STEPS);
  return value;
}

function tableToReply(table: LuaTable, conversion: Conversion, depth: number): Reply {
  const err = field(table, 'err', conversion);
  if (typeof err === 'string') return error(err.startsWith('-') ? err.slice(1) : err);
  const ok = field(table, 'ok', conversion);
  if (typeof ok === 'string') return status(ok);
  const double = table.getString('double');
  if (typeof double === 'number') return { kind: 'double', value: double };
  const big = field(table, 'big_number', conversion);
  if (typeof big === 'string') return { kind: 'big-number', text: big };
  const verbatim = table.getString('verbatim_string');
  if (verbatim instanceof LuaTable) return verbatimToReply(verbatim, conversion);
  const map = table.getString('map');
  if (map instanceof LuaTable) return { kind: 'map', items: pairs(map, conversion, depth, true) };
  const set = table.getString('set');
  if (set instanceof LuaTable) return { kind: 'set', items: pairs(set, conversion, depth, false) };
  const items: Reply[] = [];
  for (let i = 1; ; i++) {
    const item = table.get(i);
    if (item === undefined) return items;
    items.push(luaToReply(item, conversion, depth + 1));
  }
}

function verbatimToReply(table: LuaTable, conversion: Conversion): Reply {
  const text = field(table, 'string', conversion);
  const format = table.getString('format');
  if (typeof text !== 'string' || typeof format !== 'string') return null;
  return { kind: 'verbatim', format: format.slice(0, 3), text };
}

function pairs(table: LuaTable, conversion: Conversion, depth: number, values: boolean): Reply[] {
  pay(conversion, table);
  const items: Reply[] = [];
  for (let entry = table.next(undefined); entry; entry = table.next(entry[0])) {
    items.push(luaToReply(entry[0], conversion, depth + 1));
    if (values) items.push(luaToReply(entry[1], conversion, depth + 1));
  }
  return items;
}

/** An argument of redis.call; undefined when it is neither string nor number. */
export function argumentText(value: LuaValue): ByteString | undefined {
  if (typeof value === 'string') return value;
  if (typeof value !== 'number') return undefined;
  if (Number.isSafeInteger(value)) return String(value);
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return BigInt(value).toString();
  if (Number.isNaN(value)) return 'nan';
  return Number.isFinite(value) ? String(value) : value > 0 ? 'inf' : '-inf';
}
