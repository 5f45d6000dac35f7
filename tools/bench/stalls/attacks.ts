/** Commands, or bytes as they are. */
export type Requests = readonly (readonly string[])[] | string;

export interface Attack {
  readonly send: () => Requests;
  /** Sent first, each by a connection of its own that reads nothing afterwards. */
  readonly beside?: readonly (() => Requests)[];
  /** The same behind them, for requests that block. */
  readonly waiting?: readonly string[];
}

/** Attacks on one member, and what it holds before them. */
interface Scene {
  readonly before?: () => Iterable<Requests>;
  readonly attacks: Readonly<Record<string, Attack>>;
}

const times = <T>(count: number, make: (i: number) => T) =>
  Array.from({ length: count }, (_, i) => make(i));
const names = (count: number, from = 0) => times(count, (i) => `${from + i}`);
const pairs = (count: number, from = 0) => names(count, from).flatMap((name) => [name, name]);
const words = (line: string) => line.split(' ');
const raw = (send: () => Requests, ...beside: (() => Requests)[]): Attack => ({ send, beside });
const one = (line: string, rest = (): string[] => []) => raw(() => [[...words(line), ...rest()]]);
const flood = (count: number, line: string) => `${line}\r\n`.repeat(count);
const multi = (count: number, line: string) => `MULTI\r\n${flood(count, line)}EXEC\r\n`;
const script = (text: string, ...args: string[]) => [['EVAL', text, '0', ...args]];
const call = (line: string) => `redis.pcall('${words(line).join("', '")}')`;
const loop = (line: string) => script(`while true do ${call(line)} end`);
const each = (lines: string, make: (line: string) => Record<string, Attack>) =>
  Object.fromEntries(lines.split(/,\s+/).flatMap((line) => Object.entries(make(line))));

/** As many words as a request may have, just about. */
const MOST = 24_000;
/** V8 hashes such names by their length; they differ at the end. */
const long = (i: number) => `${i}`.padStart(16_400, 'a');
const longs = (from = 0) => times(250, (i) => long(from + i));
const slowPattern = (i: number) => `*${'a'.repeat(100)}b${i}`;

const wire: Scene = {
  attacks: {
    'inline garbage': raw(() => flood(100_000, '\x01\xff "a\\x00" b')),
    'empty lines': raw(() => ' \n\n'.repeat(2_000_000)),
    'empty arrays': raw(() => flood(1_000_000, '*0')),
    'long inline lines': raw(() => flood(100, 'a '.repeat(30_000))),
    'a line without end': raw(() => 'a'.repeat(8_000_000)),
    'a bulk shorter than it says': raw(() => `*1\r\n$4000000\r\n${flood(700_000, 'PING')}`),
    'a bulk of a terabyte': raw(() => '*1\r\n$1000000000000\r\n'),
    'arrays a million deep': raw(() => flood(1_000_000, '*1')),
    'a million arguments': one('MGET', () => times(1_000_000, () => 'k')),
    ...each(
      `MGET, EXISTS, DEL, WATCH, SUBSCRIBE, PSUBSCRIBE, UNSUBSCRIBE, SADD s, HSET h, ZADD z,
      BLPOP, XADD x *, EVAL return(ARGV) 0, PUBSUB NUMSUB, CONFIG GET, SCRIPT EXISTS, INFO,
      COMMAND GETKEYSANDFLAGS DEL, ACL DELUSER`,
      (line) => ({ [`${line} of many`]: one(line, () => names(MOST)) }),
    ),
    'MSET of as many as it takes': one('MSET', () => pairs(11_000)),
    ...each(
      'PING, GET k, SET k v, COMMAND, COMMAND DOCS, INFO everything, CONFIG GET *',
      (line) => {
        const count = /^(PING|GET|SET)/.test(line) ? 50_000 : 500;
        return {
          [`pipeline of ${line}`]: raw(() => `CLIENT REPLY OFF\r\n${flood(count, line)}RESET\r\n`),
          [`MULTI of ${line}`]: raw(() => multi(2 * count, line)),
          [`smaller MULTI of ${line}`]: raw(() => multi(count > 500 ? 8000 : 8, line)),
        };
      },
    ),
    ...each('EVAL, EVAL_RO', (name) => ({
      [`pipeline of endless ${name}`]: raw(() => times(40, () => [name, 'while 1 do end', '0'])),
    })),
    ...each('WATCH, SUBSCRIBE', (name) => ({
      [`${name} again and again`]: raw(() => times(50, (i) => [name, ...names(1e4, i * 1e4)])),
    })),
    'EXEC behind many WATCH': raw(() => [
      ...times(20, (i) => ['WATCH', ...names(9000, 1e6 + i * 1e4)]),
      ...[['MULTI'], ['GET', 'k'], ['EXEC']],
    ]),
    'CLIENT LIST of 2,000': raw(() => flood(20, 'CLIENT LIST'), ...times(2000, () => () => '')),
    'CLIENT LIST of long names': raw(
      () => flood(5, 'CLIENT LIST'),
      ...times(30, () => () => [['CLIENT', 'SETNAME', 'a'.repeat(4e6)]]),
    ),
    'a subscriber that never reads': raw(
      () => times(500, () => ['PUBLISH', 'c', 'm'.repeat(60_000)]),
      () => 'SUBSCRIBE c\r\n',
    ),
    'MONITOR of bytes to escape': raw(
      () => [['ECHO', '\0'.repeat(4e6)]],
      () => 'MONITOR\r\n',
    ),
    'an error that repeats its argument': one('EXPIRE k 1', () => ['\xff\n'.repeat(1.9e6)]),
    'a long option again and again': raw(() =>
      script("while true do redis.pcall('getex', 'k', ARGV[1]) end", '\xff'.repeat(1e6)),
    ),
    'MULTI of errors': raw(() => multi(9000, 'INCRBY k x')),
    'a large value many times': raw(() => [
      ['SET', 'big', 'v'.repeat(4e6)],
      ['MGET', ...times(7, () => 'big')],
      ...times(20, () => ['GET', 'big']),
    ]),
  },
};

const patterns: Scene = {
  before: () => [
    [
      words('CONFIG SET notify-keyspace-events KEA'),
      [...words('ACL SETUSER u on >p +@all'), ...times(800, (i) => `~${slowPattern(i)}`), '~a*'],
      ['MSET', ...times(2000, (i) => [`${'a'.repeat(1000)}${i}`, 'v']).flat()],
    ],
  ],
  attacks: {
    'a long channel': raw(
      () => [['PUBLISH', 'a'.repeat(20_000), 'm']],
      () => [['PSUBSCRIBE', ...times(100, slowPattern)]],
    ),
    'many messages': raw(
      () => multi(2000, 'PUBLISH c m'),
      () => [['PSUBSCRIBE', ...names(20_000)]],
    ),
    notifications: raw(
      () => [['MSET', ...pairs(5000)]],
      () => [['PSUBSCRIBE', ...times(1000, (i) => `*${i}x`)]],
    ),
    'PUBSUB CHANNELS': raw(
      () => [['PUBSUB', 'CHANNELS', `*${'a'.repeat(60)}b`]],
      () => [['SUBSCRIBE', ...times(900, (i) => `${i}`.padStart(4000, 'a'))]],
    ),
    ...each('KEYS, SCAN 0 COUNT 9999 MATCH', (line) => ({
      [line]: one(line, () => [slowPattern(0)]),
    })),
    'a long key of a user': raw(() => [words('AUTH u p'), ['GET', 'a'.repeat(3000)]]),
    'many keys of a user': raw(() => [words('AUTH u p'), ['MGET', ...times(MOST, () => 'a')]]),
    'a script of a user': raw(() => [words('AUTH u p'), ...loop('get aaaa')]),
    'a user who tracks': raw(
      () => [['MSET', ...pairs(5000)]],
      () => 'HELLO 3 AUTH u p\r\nCLIENT TRACKING ON BCAST\r\n',
    ),
    'many prefixes': raw(
      () => [['MSET', ...pairs(5000, 1e5)]],
      () => [
        ['HELLO', '3'],
        [...words('CLIENT TRACKING ON BCAST'), ...names(1e4, 1e5).flatMap((n) => ['PREFIX', n])],
      ],
    ),
    'MULTI of ACL SETUSER': raw(() => multi(200, 'ACL SETUSER u on')),
  },
};

const longNames: Scene = {
  attacks: {
    ...each('MSET, HSET h', (line) => ({
      [line]: raw(() =>
        times(8, (i) => [...words(line), ...longs(250 * i).flatMap((n) => [n, ''])]),
      ),
    })),
    ...each('SADD s, WATCH, DEL', (line) => ({
      [line]: raw(() => times(8, (i) => [...words(line), ...longs(250 * i)])),
    })),
    ...each('SET, LOCK ACQUIRE', (line) => ({
      [line]: raw(() => times(2000, (i) => [...words(line), long(i), 'o', 'PX', '600000'])),
    })),
    'tracked reads': raw(() => [
      words('CLIENT TRACKING ON'),
      ...times(8, (i) => ['EXISTS', ...longs(250 * i)]),
    ]),
    BLPOP: raw(
      () => [['BLPOP', ...longs(1e4), '0.01']],
      ...times(6, (i) => () => [['PING'], ['BLPOP', ...longs(2e4 + 250 * i), '0.3']]),
    ),
    'a script that makes them': raw(() =>
      script("for i = 1e5, 1e6 do redis.call('set', ARGV[1] .. i, 1) end", long(0)),
    ),
  },
};

/** `@` is a key of the type that the command works on. */
const READS = `HGETALL @h, HKEYS @h, HSCAN @h 0 COUNT 999999, HRANDFIELD @h -20000, HGET @h x,
  SMEMBERS @s, SSCAN @s 0 COUNT 999999, SRANDMEMBER @s 99999, SINTER @s @s, SUNION @s @s,
  SDIFF @s @s, SINTERCARD 2 @s @s, LRANGE @l 0 -1, LPOS @l x, LREM @l 0 x, LINSERT @l BEFORE x y,
  ZRANGE @z 0 -1 WITHSCORES, ZSCAN @z 0 COUNT 999999, ZUNION 2 @z @s WITHSCORES, ZINTER 2 @z @s,
  ZRANK @z 99, SORT @l, SORT @s ALPHA LIMIT 0 1, XRANGE @x - +, XRANGE @x 99 99, DUMP @h, DUMP @z,
  MEMORY USAGE @h, XINFO STREAM @x FULL COUNT 0`;
const WRITES = `LSET @l 1 x, LTRIM @l 0 -1, LMOVE @l @l LEFT RIGHT, HSET @h 1 1, ZINCRBY @z 1 1,
  COPY @z to REPLACE, SUNIONSTORE to @s, ZUNIONSTORE to 1 @z, ZRANGESTORE to @z 0 -1,
  SORT @l STORE to, XDEL @x 0-1, XTRIM @x MINID 1, SPOP @s 99999, ZREMRANGEBYRANK @z 0 -1`;

function collections(size: number): Scene {
  const batch = Math.min(size, 5000);
  return {
    before: () =>
      times(size / batch, (i) => [
        ['HSET', '@h', ...pairs(batch, i * batch)],
        ['SADD', '@s', ...names(batch, i * batch)],
        ['RPUSH', '@l', ...names(batch, i * batch)],
        ['ZADD', '@z', ...pairs(batch, i * batch)],
        ...names(batch, 1 + i * batch).map((id) => ['XADD', '@x', id, 'f', 'v']),
      ]),
    attacks: {
      ...each('ZUNION, ZINTER, ZINTERCARD, SINTERCARD', (name) => ({
        [`${name} of thousands`]: one(`${name} 5000`, () => times(5000, () => '@s')),
      })),
      'SUNION of thousands': one('SUNION', () => times(5000, () => '@s')),
      'MULTI of LPOS': raw(() => multi(8000, 'LPOS @l x')),
      ...each(`${READS}, ${WRITES}`, (line) =>
        size > 1000 ? { [line]: one(line) } : { [`loop of ${line}`]: raw(() => loop(line)) },
      ),
    },
  };
}

function keys(count: number): Scene {
  return {
    before: () => times(count / 5000, (i) => [['MSET', ...pairs(5000, i * 5000)]]),
    attacks: {
      ...each('KEYS *, KEYS *x, SCAN 0 COUNT 9999999, LOCK LIST 0 COUNT 9999999', (line) => ({
        [line]: one(line),
        [`loop of ${line}`]: raw(() => loop(line)),
      })),
      MGET: one('MGET', () => names(MOST)),
      'FLUSHALL that is undone': raw(() => script("redis.call('flushall') while true do end")),
      FLUSHALL: one('FLUSHALL'),
    },
  };
}

const crowds: Scene = {
  before: () => [times(4000, (i) => words(`LOCK ACQUIRE shared ${i} PX 600000 SHARED`))],
  attacks: {
    ...each(
      'LOCK ACQUIRE shared 1 PX 600000 SHARED, LOCK EXTEND shared 1 PX 600000, FENCE shared x',
      (line) => ({ [`loop of ${line}`]: raw(() => loop(line)) }),
    ),
    'a lock that goes to 3,000 who share it': {
      send: () => 'DEL read\r\n',
      beside: [() => 'SET read writer\r\n'],
      waiting: times(3000, (i) => `LOCK ACQUIRE read ${i} PX 600000 SHARED BLOCK 60000\r\n`),
    },
  },
};

export const SCENES: Readonly<Record<string, Scene>> = {
  wire,
  patterns,
  'long names': longNames,
  '120 elements': collections(120),
  '1,000 elements': collections(1000),
  '20,000 elements': collections(20_000),
  '200,000 elements': collections(200_000),
  '50,000 keys': keys(50_000),
  '1,000,000 keys': keys(1_000_000),
  crowds,
};
