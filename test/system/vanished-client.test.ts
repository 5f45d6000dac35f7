// @module-tag release

// A member and its clients in a network namespace of their own, where one address stops answering.
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../support/cluster.ts';
import { reportFigure } from '../support/figures.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';

const ISOLATED = ['--user', '--map-root-user', '--net', 'sh', '-c'];
const UP = 'PATH=$PATH:/usr/sbin:/sbin; ip link set lo up';
const VANISH = `${UP} && ip route add blackhole 127.0.0.9 table local`;
const canRun = spawnSync('unshare', [...ISOLATED, `${VANISH} && command -v nsenter`]).status === 0;

/**
 * The holder is sent nothing. The waiter is granted its lock after it has vanished. With the default
 * `tcp-keepalive`, a client that holds nothing outlasts both.
 */
const CLIENTS = `
  import { execSync } from 'node:child_process';
  import { once } from 'node:events';
  import { connect } from 'node:net';
  const open = (localAddress) => {
    const socket = connect({ host: '127.0.0.1', port: 6379, localAddress });
    return async (line) => (socket.write(line + '\\r\\n'), String(await once(socket, 'data')).trim());
  };
  const other = open('127.0.0.1');
  const refused = await other('CONFIG SET tcp-keepalive -1');
  if (${!isLong}) await other('CONFIG SET tcp-keepalive 1');
  const [holder, waiter, frozen, idle] = ['127.0.0.9', '127.0.0.9', '127.0.0.9', '127.0.0.8'].map(open);
  await frozen('LOCK ACQUIRE freed frozen SESSION');
  await frozen('LOCK RELEASE freed frozen');
  await idle('LOCK ACQUIRE kept idle SESSION');
  await holder('LOCK ACQUIRE held holder SESSION');
  await other('LOCK ACQUIRE awaited other SESSION');
  waiter('LOCK ACQUIRE awaited waiter SESSION BLOCK 0');
  while (!(await other('LOCK QUEUE awaited')).includes('waiter'));
  execSync('${VANISH}');
  const start = Date.now();
  await other('LOCK RELEASE awaited other');
  const take = (key) => other('LOCK ACQUIRE ' + key + ' other SESSION BLOCK 70000');
  const tokens = [await take('held'), await take('awaited')];
  const kept = await idle('GET kept');
  const ms = Date.now() - start;
  execSync('${UP} && ip route del blackhole 127.0.0.9 table local');
  const thawed = ${isLong} ? await frozen('PING') : undefined;
  console.log(JSON.stringify({ refused, tokens, kept, thawed, ms }));
  process.exit();`;

it.runIf(canRun)(
  'the SESSION locks of a vanished machine are freed, and those of an idle one are not',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-vanished-'));
    const serve = [process.execPath, MAIN, 'serve', '--data-dir', directory];
    const words = [...serve, '--listen-redis', '0.0.0.0:6379'];
    const member = spawnTied('unshare', [...ISOLATED, `${UP} && exec "$@" 2>&1`, 'sh', ...words], {
      env: memberEnvironment(),
    });
    const closed = once(member, 'close');
    onTestFinished(async () => {
      member.kill('SIGKILL');
      await closed;
      rmSync(directory, { recursive: true });
    });
    let output = '';
    member.stdout!.on('data', (chunk) => {
      output += chunk;
    });
    await until(
      () => output.includes(' is ready: '),
      120_000,
      () => output,
    );
    const inside = ['--target', String(member.pid), '--user', '--net', '--preserve-credentials'];
    const program = [process.execPath, '--input-type=module', '-e', CLIENTS];
    const options = { timeout: 170_000 };
    const { stdout } = await promisify(execFile)('nsenter', [...inside, ...program], options);
    const { refused, tokens, kept, thawed, ms } = JSON.parse(stdout);
    expect(tokens.join()).toMatch(/^:\d+,:\d+$/);
    expect(kept).toContain('idle');
    if (isLong) expect(thawed).toBe('+PONG');
    expect(refused).toContain('between 0 and 32767');
    reportFigure('vanished client: until its locks are free, s', ms / 1000);
  },
  300_000,
);
