import { setTimeout } from 'node:timers/promises';
import { body, OPEN, Op } from '../../support/zookeeper.ts';
import type { Session } from './session.ts';

const SET_ACL = 7;
const LONG = 'n'.repeat(2000);

/** `body` for i from 1 to `count`, in scripts that each stay within the budget. */
export async function repeat(session: Session, count: number, body: string, each = 1000) {
  for (let from = 1; from <= count; from += each) {
    const to = String(Math.min(count, from + each - 1));
    await session.script(`for i = ARGV[1], ARGV[2] do ${body} end`, '0', String(from), to);
  }
}

export async function values(session: Session): Promise<void> {
  const lines = `
    SET a 1
    SET b text PX 100000
    INCRBYFLOAT a 0.1
    INCRBYFLOAT a 0.2
    INCR b
    APPEND b more
    SET ${LONG} long
    PEXPIRE b 200000 IFEQ textmore
    DELEX b IFDNE 0123456789abcdef
    SET b text
    DELEX b IFEQ
    SET b other IFDNE 0123456789abcdef
    PEXPIREAT b -9007199254740993
    COPY a copied DB 1
    MOVE a 2
    MSET a 1 b 2 prefix:1 x prefix:2 y
    KEYS prefix:*
    SCAN 0 MATCH pre*:? COUNT 100
    SCAN 0 TYPE string
    INCR redisson_lock_token:{a}
    BITFIELD bits SET u8 0 7
    HSET hash a 1 b 2
    HINCRBY hash a 2
    RPUSH list a b a c a
    LREM list 1 a
    LMOVE list other LEFT RIGHT
    SADD one a b c
    SADD two b c d
    SUNIONSTORE both one two
    SPOP both
    ZADD sorted 1 a 2 b
    ZRANGE sorted 0 -1
    XADD stream * a 1
    XSETID stream 9999999999999-1 ENTRIESADDED 9007199254740991
    XADD stream * a 2
    SORT one ALPHA STORE ordered
    RENAME ordered renamed
    LOCK NOTHING
    SENTINEL MASTERS
    GUARD HIGH resource 900000000 SET guarded 1
    GUARD HIGH resource 900000000 CONFIG SET hz 5
    PUBLISH channel message
    SWAPDB 1 2
    FLUSHALL`;
  await session.plain(`CONFIG SET notify-keyspace-events KEAm${lines}`);
  await session.scripted(`${lines}\nGET missing`);
  await session.plain('XADD counted 1-1 a 1');
  await session.scripted('XSETID counted 1-1 ENTRIESADDED 9007199254740990');
  await session.script(
    "redis.pcall('restore', 'copy', 0, redis.pcall('dump', KEYS[1]))",
    '1',
    'counted',
  );
  await session.plain(`
    MULTI
    SET a 1
    INCR a
    HSET a b c
    GET missing
    EXEC
    CONFIG SET reported-version 7.0.0
    CONFIG SET tcp-keepalive 100
    CONFIG SET tcp-keepalive 100 notify-keyspace-events K
    CONFIG SET timeout 500 notify-keyspace-events KE
    CONFIG SET timeout 0 notify-keyspace-events KEA
    CONFIG SET databases 16 notify-keyspace-events Eg
    CONFIG SET slowlog-max-len 5 notify-keyspace-events Ex
    CONFIG SET lock-barging no
    ACL SETUSER first on >secret ~* +get +acl
    ACL SETUSER second on >secret ~* +get +bgsave +module +hexpire +wait +shutdown +failover
    ACL SETUSER third on >secret ~* +get alldbs
    ACL SETUSER fourth on >secret ~* +get +bitfield`);
  await session.call(['CONFIG', 'SET', 'notify-keyspace-events', '']);
}

export async function scripts(session: Session): Promise<void> {
  const release = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1])
    else return 0 end`;
  await session.plain('SET mutex owner NX PX 100000');
  await session.script(release, '1', 'mutex', 'owner');
  await session.script("redis.call('set', 'random', math.random(1000000))");
  await session.script("local t = {} for i = 1, 200 do t['k' .. i] = i end return #t");
  await session.script("local s = string.rep('ab', 2000) return {s:upper(), s:find('c')}");
  await session.script("error(string.rep('long ', 100))");
  await session.script('for i = 1, 5000 do end');
  await session.call(['EVAL_RO', 'return 7', '0']);
  await session.plain('MULTI\nINCR fits\nEVAL_RO return(9) 0\nEXEC');
  await session.script('local t = {[0] = 0} for i = 1, 200 do t[i] = i end');
  for (let i = 1; i <= 8; i++)
    await session.script(`for i = 1, ${i} do end return {${'1,'.repeat(i)}}`);
  await session.call(['SCRIPT', 'LOAD', 'return 8']);
  const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
  await session.call(['FUNCTION', 'LOAD', library]);
  await session.plain('FCALL f 0');
  // These end close to the budget of a script.
  await session.option('transaction-steps', 20_000);
  for (const count of [300, 600, 1200, 5000]) {
    const fill = `local t = {} for i = 1, ${count} do t[i] = 'x' .. i end`;
    await session.script(`${fill} redis.call('incr', 'fits') return t`);
    await session.script(`${fill} local s = table.concat(t):upper() redis.call('incr', 'fits')`);
  }
  const keys = Array.from({ length: 1000 }, (_, i) => `m${i} 1`).join(' ');
  await session.plain(`MSET ${keys}`);
  await session.option('transaction-steps', 1_000_000);
  if (session.level === 1) await nearAllowance(session, release);
}

/** At level 1, the scripts of an EXEC share four million steps, which the notes do not show. */
async function nearAllowance(session: Session, release: string): Promise<void> {
  const almostAll = 'for i = 1, 3999900 do end';
  await session.script(`${almostAll} redis.call('incr', 'fits')`);
  for (const scripts of [["error('failed')"], Array(10).fill(release)]) {
    await session.plain('MULTI');
    for (const script of [...scripts, almostAll]) await session.script(script, '1', 'mutex', 'x');
    await session.plain('INCR fits\nEXEC');
  }
}

export async function largeValues(session: Session): Promise<void> {
  await session.scripted('SETRANGE longest 4194304 x\nDEL longest');
  if (session.level <= 2) {
    await repeat(session, 50_001, "redis.call('set', i, '')");
    await session.scripted('KEYS 1');
    await session.plain('MULTI\nDEL 1\nKEYS 2\nEXEC\nFLUSHALL');
  }
  if (session.level === 1) return;
  await repeat(session, 600, "redis.call('zadd', 'large', i, i) redis.call('set', 'k' .. i, i)");
  await session.scripted('ZRANGE large 0 -1\nKEYS k1*');
  await session.option('transaction-steps', 5000);
  await session.script("redis.call('set', 'page', redis.call('scan', 0, 'count', 1000)[1])");
  await session.option('transaction-steps', 1_000_000);
  await repeat(session, 5000, "redis.call('sadd', 'dropped', i)");
  await session.option('transaction-steps', 20_000);
  await session.script("redis.call('set', 'read', #redis.call('smembers', 'dropped'))");
  await session.script("for i = 1, 400 do redis.call('srem', 'dropped', i) end");
  await session.option('transaction-steps', 5000);
  await session.script(
    "redis.call('set', 'page', redis.call('sscan', 'dropped', 0, 'count', 5000)[1])",
  );
  await session.script(
    "redis.call('scard', 'dropped') redis.call('set', 'page', redis.call('scan', 0, 'count', 1000)[1])",
  );
  await session.option('transaction-steps', 1_000_000);
  await session.plain('DEL dropped');
  await repeat(session, 600, "redis.call('rpush', 'queue', i % 7)");
  await session.script("for i = 1, 5 do redis.call('lrem', 'queue', 1, i) end");
  await session.plain('FLUSHALL');
}

export async function locks(session: Session): Promise<void> {
  const waiter = async (line: string) => {
    const client = await session.connect(line);
    await setTimeout(150);
    return client;
  };
  await session.plain(`
    LOCK ACQUIRE lock first PX 100000
    LOCK ACQUIRE lock first PX 50000
    LOCK ACQUIRE lock first PX 50000 REENTRANT
    LOCK RELEASE lock first KEEP 1
    LOCK EXTEND lock first PX 70000`);
  await waiter('LOCK ACQUIRE lock first PX 1000');
  const queued = 'LOCK ACQUIRE lock second PX 100000 BLOCK 0';
  const second = await waiter(queued);
  await waiter(queued);
  await waiter(queued);
  await waiter('LOCK ACQUIRE lock third PX 100000 BLOCK 0');
  await waiter('LOCK ACQUIRE lock fourth PX 100 BLOCK 300');
  await session.scripted(`
    SET lock other NX
    LOCK ACQUIRE lock x PX 9
    LOCK INFO lock
    LOCK QUEUE lock`);
  await waiter('LOCK ACQUIRE lock fifth PX 100 BLOCK 300 MAXQUEUE 3');
  second.close();
  await setTimeout(150);
  await session.plain(`
    LOCK RELEASE lock first
    LOCK RELEASE lock first
    LOCK RELEASE lock second
    LOCK FORCE lock DELAY 200
    LOCK DELAY delayed 100
    LOCK ACQUIRE delayed first PX 50
    LOCK ACQUIRE shared first PX 100000 SHARED
    LOCK ACQUIRE shared second PX 100000 SHARED
    LOCK ACQUIRE turns writer PX 100000`);
  for (const ttl of [90_000, 1000])
    await waiter(`LOCK ACQUIRE turns reader PX ${ttl} SHARED BLOCK 0`);
  await waiter('LOCK ACQUIRE turns another PX 90000 SHARED BLOCK 0');
  await session.plain('LOCK RELEASE turns writer');
  const owner = "i .. string.rep('o', 200)";
  await repeat(
    session,
    170,
    `redis.pcall('lock', 'acquire', 'full', ${owner}, 'px', 90000, 'shared')`,
    10,
  );
  await waiter(`LOCK ACQUIRE full ${'o'.repeat(250)} PX 100 SHARED BLOCK 0`);
  await session.plain(`LOCK EXTEND full 1${'o'.repeat(200)} PX 95000`);
  await session.plain('LOCK ACQUIRE left first PX 100000\nLOCK ACQUIRE order holder PX 100000');
  const oldest = await waiter('LOCK ACQUIRE order twice PX 100000 BLOCK 0');
  for (const owner of ['once', 'twice'])
    await waiter(`LOCK ACQUIRE order ${owner} PX 100000 BLOCK 0`);
  await session.scripted('LOCK QUEUE order');
  await session.scripted('LOCK INFO order');
  oldest.close();
  await setTimeout(150);
  await session.plain('LOCK RELEASE order holder');
  await session.plain('DEL full\nSET claimed owner NX PX 100000\nBLPOP nothing 0.05');
  await session.admin('/api/unlock', { protocol: 'redis', name: 'claimed', force: true });
  (await waiter('LOCK ACQUIRE bound owner PX 100000 SESSION')).close();
  await (await session.connect('SUBSCRIBE news')).next();
  await session.scripted('PUBLISH news today');
  await session.plain('WATCH absent\nMULTI\nSET absent 1\nEXEC');
}

export async function fullStore(session: Session): Promise<void> {
  if (session.level === 1) return;
  await session.plain('SET present 1\nSET spare 1\nHSET fields a 1\nSET spent 1');
  await repeat(session, 600, "redis.call('sadd', 'large', i)");
  await session.plain('SET twice 1\nSET third 1\nSET moved 1');
  await session.option('quota-backend-bytes', 1000);
  await session.plain('MULTI\nDEL twice\nSET twice 2\nEXEC');
  await session.script("redis.call('del', 'third') redis.pcall('copy', 'large', 'larger')");
  await session.plain('GUARD HIGH unused 1 PEXPIRE moved 90000');
  await session.zookeeper.call(
    SET_ACL,
    body.setAcl('/app', [{ perms: 31, scheme: 'digest', id: `${LONG}:x` }, ...OPEN]),
  );
  await session.zookeeper.call(Op.setData, body.setData('/app', LONG));
  await session.plain(`
    SET present 2
    SET present 3
    SET new 1
    HSET fields a 2
    RENAME spare ${LONG}
    MULTI
    DEL spent
    SET new 1
    EXEC
    MULTI
    SET present 4
    COPY present new
    EXEC
    LOCK ACQUIRE new owner PX 1000`);
  await session.script("redis.call('set', 'present', 5) redis.pcall('set', 'present', 6)");
  await session.script("redis.call('pexpire', 'present', 90000) redis.pcall('set', 'present', 7)");
  await session.script("redis.call('del', 'present') redis.pcall('set', 'present', 8)");
  await session.script("redis.call('del', 'fields') redis.pcall('set', 'new', 1)");
  await session.etcd.put('new', 'value').catch(() => undefined);
  await session.option('quota-backend-bytes', 0);
}
