import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../support/certificates.ts';
import { BIN } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { until } from '../support/until.ts';

// zsh passes `<(command)` in a descriptor from 11 on, which Node.js closes at `execve`. It keeps
// the higher ones that bash uses.
it.each([
  ['zsh', 11],
  ['bash', 41],
])('starts with every file in a pipe of %s, also one that two settings name', async (_, first) => {
  const pipe = (index: number) => `/dev/fd/${first + index}`;
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const { cert, key } = await authority.issueLocal('n1');
  const [peer, etcd, admin] = await freePorts(3);
  const [config, secret] = [join(authority.directory, 'n1.yaml'), join(authority.directory, 's')];
  const token = 'a-token-of-enough-characters';
  writeFileSync(secret, `${token}\n`);
  const settings = {
    'data-dir': join(authority.directory, 'data'),
    'listen-peer': `127.0.0.1:${peer}`,
    'listen-etcd': `127.0.0.1:${etcd}`,
    'listen-admin': `http://127.0.0.1:${admin}`,
    ...{ 'listen-redis': 'none', 'listen-zookeeper': 'none' },
    ...{ 'cert-file': pipe(0), 'key-file': pipe(1), 'trusted-ca-file': pipe(2) },
    ...{ 'peer-cert-file': pipe(0), 'peer-key-file': pipe(1) },
    'peer-trusted-ca-file': pipe(2),
    ...{ 'admin-token-file': pipe(3), 'redis-password-file': pipe(3) },
    'auth-token': `jwt,sign-method=HS256,priv-key=${pipe(3)}`,
  };
  writeFileSync(config, JSON.stringify(settings));
  // Depending on timing, bash leaves a second descriptor of each pipe open. Here it always does.
  const pipes = [cert, key, authority.ca, secret, config].map(
    (file, i) => `${first + i}< <(cat '${file}') ${31 + i}<&${first + i}`,
  );
  const script = `exec "$@" ${pipes.join(' ')}`;
  const command = [process.execPath, BIN, 'serve', '--config', pipe(4)];
  const member = spawnTied('bash', ['-c', script, 'bash', ...command], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: memberEnvironment(),
  });
  const closed = once(member, 'close');
  let output = '';
  for (const stream of [member.stdout!, member.stderr!]) {
    stream.on('data', (chunk) => {
      output += chunk;
    });
  }
  try {
    await until(() => member.exitCode !== null || output.includes('is ready'), 60_000);
    expect(output).toContain('is ready');
    const ask = (bearer: string) =>
      fetch(`http://127.0.0.1:${admin}/locks`, { headers: { authorization: `Bearer ${bearer}` } });
    expect((await ask(token)).status).toBe(200);
    expect((await ask('another-token-of-that-length')).status).toBe(401);
  } finally {
    member.kill('SIGKILL');
    await closed;
  }
});
