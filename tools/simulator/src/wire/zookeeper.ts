// The requests that a ZooKeeper client sends, and the replies that it reads.
import { type Body, BodyReader, BodyWriter } from './jute.ts';

export * from './jute.ts';

export const Op = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getChildren: 8,
  sync: 9,
  ping: 11,
  check: 13,
  multi: 14,
  create2: 15,
  auth: 100,
  addWatch: 106,
  closeSession: -11,
  error: -1,
} as const;

export const EVENT_XID = -1;
export const PING_XID = -2;

const write = (): BodyWriter => new BodyWriter();

export interface ConnectOptions {
  readonly timeoutMs?: number;
  readonly sessionId?: bigint;
  readonly password?: Uint8Array;
  readonly lastZxidSeen?: number | bigint;
  /** An explicit undefined leaves the field out, as old clients do. */
  readonly readOnly?: boolean | undefined;
}

export function connectFrame(options: ConnectOptions = {}): Buffer {
  const { lastZxidSeen = 0, timeoutMs = 10_000, sessionId = 0n } = options;
  const { password = new Uint8Array(16), readOnly } = { readOnly: false, ...options };
  const writer = write().int(0).long(lastZxidSeen).int(timeoutMs).long(sessionId).buffer(password);
  return (readOnly === undefined ? writer : writer.bool(readOnly)).frame();
}

export interface ConnectAnswer {
  /** 0 if the session has expired. */
  readonly timeoutMs: number;
  readonly sessionId: bigint;
  readonly password: Buffer;
  readonly readOnly: boolean;
}

export function readConnectAnswer(payload: Buffer): ConnectAnswer {
  const reader = new BodyReader(payload);
  const [_version, timeoutMs, sessionId] = [reader.int(), reader.int(), reader.long()];
  const password = Buffer.from(reader.buffer() ?? []);
  return { timeoutMs, sessionId, password, readOnly: reader.remaining > 0 && reader.bool() };
}

export function requestFrame(xid: number, type: number, record: Body = body.none()): Buffer {
  return write().int(xid).int(type).append(record).frame();
}

export interface AclRow {
  readonly perms: number;
  readonly scheme: string;
  readonly id: string;
}

type Acl = readonly AclRow[] | null;
export type MultiOperation = readonly [type: number, body: Body];

export const OPEN: readonly AclRow[] = [{ perms: 31, scheme: 'world', id: 'anyone' }];

function acl(rows: Acl): Buffer {
  const writer = write().int(rows?.length ?? -1);
  for (const { perms, scheme, id } of rows ?? []) writer.int(perms).string(scheme).string(id);
  return writer.bytes();
}

/** Requests without their header. */
export const body = {
  none: (): Buffer => Buffer.alloc(0),
  path: (path: string): Buffer => write().string(path).bytes(),
  read: (path: string, watch = false): Buffer => write().string(path).bool(watch).bytes(),
  version: (path: string, version = -1): Buffer => write().string(path).int(version).bytes(),
  delete: (path: string, version = -1): Buffer => body.version(path, version),
  create: (path: string, data: string | null = '', flags = 0, rows: Acl = OPEN): Buffer =>
    write().string(path).string(data).append(acl(rows)).int(flags).bytes(),
  createTtl: (path: string, ttlMs: number, flags = 5, data = ''): Buffer =>
    Buffer.concat([body.create(path, data, flags), write().long(ttlMs).bytes()]),
  setData: (path: string, data: string | null, version = -1): Buffer =>
    write().string(path).string(data).int(version).bytes(),
  setAcl: (path: string, rows: Acl, version = -1): Buffer =>
    write().string(path).append(acl(rows)).int(version).bytes(),
  /** Mode 0 is persistent, and mode 1 also recursive. */
  addWatch: (path: string, mode = 1): Buffer => write().string(path).int(mode).bytes(),
  auth: (scheme: string, credentials: string): Buffer =>
    write().int(0).string(scheme).string(credentials).bytes(),
  reconfig({ joining = '', leaving = '', members = '', version = -1 }): Buffer {
    const all = members || null;
    return write().string(joining).string(leaving).string(all).long(version).bytes();
  },
  setWatches(since: number | bigint, ...lists: readonly (readonly string[])[]): Buffer {
    const writer = write().long(since);
    for (const list of lists) writer.strings(list);
    return writer.bytes();
  },
  multi(...operations: readonly MultiOperation[]): Buffer {
    const writer = write();
    for (const [type, record] of operations) writer.int(type).bool(false).int(-1).append(record);
    return writer.int(-1).bool(true).int(-1).bytes();
  },
  /** A multi that writes only while the holder's node exists. */
  guardedSetData: (held: string, path: string, data: string): Buffer =>
    body.multi([Op.check, body.version(held)], [Op.setData, body.setData(path, data)]),
};

/** What the server sends after the handshake, with only its header decoded. */
export interface Frame {
  readonly xid: number;
  readonly zxid: bigint;
  readonly error: number;
  readonly body: Buffer;
}

export function readFrame(payload: Buffer): Frame {
  const reader = new BodyReader(payload);
  const [xid, zxid, error] = [reader.int(), reader.long(), reader.int()];
  return { xid, zxid, error, body: payload.subarray(16) };
}

export interface Reply {
  readonly kind: 'reply';
  readonly xid: number;
  readonly zxid: number;
  readonly error: number;
  readonly body: BodyReader;
}

export type Message =
  | Reply
  | { readonly kind: 'event'; readonly type: number; readonly path: string; readonly zxid: number };

export function readMessage(payload: Buffer): Message {
  const frame = readFrame(payload);
  const [zxid, reader] = [Number(frame.zxid), new BodyReader(frame.body)];
  if (frame.xid !== EVENT_XID) return { kind: 'reply', ...frame, zxid, body: reader };
  const [type, _state, path] = [reader.int(), reader.int(), reader.text()];
  return { kind: 'event', type, path, zxid };
}

export interface Stat {
  readonly czxid: number;
  readonly mzxid: number;
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly ephemeralOwner: bigint;
  readonly dataLength: number;
  readonly numChildren: number;
  readonly pzxid: number;
}

export function readStat(reader: BodyReader): Stat {
  return {
    czxid: Number(reader.long()),
    mzxid: Number(reader.long()),
    ctime: Number(reader.long()),
    mtime: Number(reader.long()),
    version: reader.int(),
    cversion: reader.int(),
    aversion: reader.int(),
    ephemeralOwner: reader.long(),
    dataLength: reader.int(),
    numChildren: reader.int(),
    pzxid: Number(reader.long()),
  };
}

export interface MultiResult {
  readonly type: number;
  readonly error: number;
  readonly path?: string;
  readonly stat?: Stat;
  readonly data?: string;
  readonly children?: string[];
}

const RESULTS: Readonly<Record<number, (reader: BodyReader) => Partial<MultiResult>>> = {
  [Op.error]: (reader) => ({ error: reader.int() }),
  [Op.create]: (reader) => ({ path: reader.text() }),
  [Op.create2]: (reader) => ({ path: reader.text(), stat: readStat(reader) }),
  [Op.setData]: (reader) => ({ stat: readStat(reader) }),
  [Op.getData]: (reader) => ({ data: reader.text(), stat: readStat(reader) }),
  [Op.getChildren]: (reader) => ({ children: reader.strings() }),
};

export function readMulti(reader: BodyReader): MultiResult[] {
  const results: MultiResult[] = [];
  for (;;) {
    const [type, isDone, error] = [reader.int(), reader.bool(), reader.int()];
    if (isDone) return results;
    results.push({ type, error, ...RESULTS[type]?.(reader) });
  }
}

/** The error of the operation that failed, or 0 if the multi took effect. */
export const multiError = (reader: BodyReader): number =>
  readMulti(reader).find(({ error }) => error !== 0)?.error ?? 0;
