import { once } from 'node:events';
import { readFileSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { answerChallenge, LocalSecret } from '../src/local-secret.ts';

async function connection(): Promise<{ caller: Socket; member: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const caller = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[member]] = await Promise.all([once(server, 'connection'), once(caller, 'connect')]);
  onTestFinished(() => {
    caller.destroy();
    member.destroy();
    server.close();
  });
  return { caller, member };
}

function written() {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-secret-');
  const secret = new LocalSecret(directory, (text) => expect.unreachable(text));
  secret.write();
  return { directory, secret, path: join(directory, 'local-secret') };
}

it('accepts an answer only for its own connection and challenge', async () => {
  const { secret } = written();
  const [one, other] = [await connection(), await connection()];
  const challenge = secret.challenge(one.member)!;
  const answer = await answerChallenge(one.caller, challenge);
  expect(secret.accepts(one.member, answer)).toBe(true);
  expect(secret.accepts(one.member, `Local ${challenge.split(' ')[1]}`)).toBe(false);
  expect(secret.accepts(other.member, answer)).toBe(false);
  expect(secret.accepts(other.member)).toBe(false);
  secret.challenge(one.member);
  expect(secret.accepts(one.member, answer)).toBe(false);
});

it("does not answer a program that passes on a member's challenge", async () => {
  const { secret } = written();
  const [toProxy, toMember] = [await connection(), await connection()];
  expect(await answerChallenge(toProxy.caller, secret.challenge(toMember.member)!)).toBeUndefined();
});

it('does not answer a program that names a secret which it does not know', async () => {
  const [real, other] = [written(), written()];
  const { caller, member } = await connection();
  const [nonce, signature] = other.secret.challenge(member)!.split(' ');
  const directory = real.secret.challenge(member)!.split(' ')[2];
  for (const text of [
    `${nonce} ${signature} ${directory}`,
    `${nonce} ${signature} AA`,
    '',
    'a b c',
  ])
    expect(await answerChallenge(caller, text)).toBeUndefined();
});

it('follows no link', async () => {
  const { secret, path } = written();
  const { caller, member } = await connection();
  const challenge = secret.challenge(member)!;
  renameSync(path, `${path}.moved`);
  symlinkSync(`${path}.moved`, path);
  expect(await answerChallenge(caller, challenge)).toBeUndefined();
});

it('is of no use between two machines', async () => {
  const { secret } = written();
  const ends = { localAddress: '192.0.2.1', localPort: 7070, remotePort: 7070 };
  const [near, far] = ['192.0.2.1', '192.0.2.2'].map(
    (remoteAddress) => ({ ...ends, remoteAddress }) as Socket,
  );
  const challenge = secret.challenge(near!)!;
  expect(await answerChallenge(near!, challenge)).toBeDefined();
  expect(await answerChallenge(far!, challenge)).toBeUndefined();
  expect(secret.challenge(far!)).toBeUndefined();
});

it("replaces an earlier run's file with a private one", () => {
  const { directory, path } = written();
  const earlier = readFileSync(path);
  renameSync(path, `${path}.moved`);
  writeFileSync(path, earlier, { mode: 0o644 });
  new LocalSecret(directory, (text) => expect.unreachable(text)).write();
  expect(readFileSync(path)).not.toEqual(earlier);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('warns if it cannot write, and tries again at the next challenge', async () => {
  const directory = join(written().directory, 'later');
  writeFileSync(directory, '');
  const warnings: string[] = [];
  const secret = new LocalSecret(directory, (text) => warnings.push(text));
  secret.write();
  expect(warnings).toEqual([expect.stringMatching(/EEXIST.*--local-secret-dir/)]);
  rmSync(directory);
  const { caller, member } = await connection();
  expect(secret.accepts(member, await answerChallenge(caller, secret.challenge(member)!))).toBe(
    true,
  );
});

it.each([
  ['deleted', (path: string) => rmSync(path)],
  ['deleted with its directory', (path: string) => rmSync(dirname(path), { recursive: true })],
  ["overwritten by another run's", (path: string) => writeFileSync(path, Buffer.alloc(32))],
  ['emptied', (path: string) => writeFileSync(path, '')],
])('writes its file again once it was %s', async (_, damage) => {
  const { secret, path } = written();
  damage(path);
  const { caller, member } = await connection();
  const answer = await answerChallenge(caller, secret.challenge(member)!);
  expect(secret.accepts(member, answer)).toBe(true);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});
