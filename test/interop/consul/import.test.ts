// @module-tag release

// `lockstep import consul` from a real Consul with ACLs, whose HTTPS port asks for a certificate.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestAuthority } from '../../support/certificates.ts';
import { MAIN } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { Command } from './command.ts';
import { CONSUL, ConsulCluster, clientEnvironment, RealConsul, testsWithFile } from './servers.ts';

const SOURCE_TOKEN = 'the-token-of-the-source';
const OUR_TOKEN = 'the-token-of-the-member';

const clientOf = (address: () => string, token: string) => async (path: string, body?: string) => {
  const put = body !== undefined && { method: 'PUT', body: Buffer.from(body, 'latin1') };
  const url = `http://${address()}/v1/${path}`;
  return (await fetch(url, { ...put, headers: { 'x-consul-token': token } })).text();
};

/** What an import keeps of each entry. The text is not parsed, which would round the flags. */
const kept = (list: string): string[] => list.match(/"Key":.*?"Value":(null|"[^"]*")/g) ?? [];

describe.runIf(testsWithFile(CONSUL))('lockstep import consul', () => {
  let authority: TestAuthority;
  let consul: RealConsul;
  let ours: ConsulCluster;
  let tokenFile = '';
  const atSource = clientOf(() => consul.address, SOURCE_TOKEN);
  const atOurs = clientOf(() => ours.address, OUR_TOKEN);

  beforeAll(async () => {
    authority = new TestAuthority();
    const { cert, key } = await authority.issueLocal('consul');
    const settings = {
      ca_file: authority.ca,
      cert_file: cert,
      key_file: key,
      verify_incoming_https: true,
      limits: { kv_max_value_size: 1_000_000 },
    };
    [consul, ours] = await Promise.all([
      RealConsul.start({ token: SOURCE_TOKEN, settings }),
      ConsulCluster.start(1, OUR_TOKEN),
    ]);
    tokenFile = join(authority.directory, 'token');
    writeFileSync(tokenFile, `${OUR_TOKEN}\r\n`);
    await atSource('kv/small/a', 'x');
  });

  afterAll(async () => {
    await Promise.all([consul?.stop(), ours?.stop()]);
    authority?.remove();
  });

  async function run(source: string, flags: readonly string[], variables = {}) {
    const tokens = { CONSUL_HTTP_TOKEN: SOURCE_TOKEN, LOCKSTEP_CONSUL_TOKEN_FILE: tokenFile };
    const env = { ...clientEnvironment(), ...tokens, ...variables };
    const words = [MAIN, 'import', 'consul', source, '--consul', ours.address, ...flags];
    const command = new Command([process.execPath, ...words], { env });
    return { code: await command.ended, output: command.output, stdout: command.stdout };
  }

  it('copies names, values and flags exactly, and keeps existing keys unless told', async () => {
    const set = (key: string, rest = '') => `{"KV":{"Verb":"set","Key":"all/${key}"${rest}}}`;
    for (let from = 0; from < 192; from += 64) {
      const keys = Array.from({ length: 64 }, (_, i) => set(`many/${from + i}`, ',"Value":"MQ=="'));
      await atSource('txn', `[${keys}]`);
    }
    const odd = ['/doubled', '../dots', '\\u0001', '\\"Flags\\":1,}]', '\\\\', '\\\\ufffd\\ufffd'];
    await atSource('txn', `[${odd.map((key) => set(key, ',"Flags":9007199254740993'))}]`);
    await atSource('kv/all/bytes?flags=18446744073709551615', '\x00\xff\r\n\x80');
    await atSource('kv/all/largest%20%3F%C3%A9?flags=7', 'x'.repeat(524_288));
    for (const name of ['a', 'b']) await atSource(`kv/all/large-${name}`, 'y'.repeat(300_000));
    await atOurs('kv/all/many/70', 'ours');

    const first = await run(consul.address, ['--prefix=/all/', '--prefix=all/', '--prefix=all/x']);
    expect(first.output).toMatch(/^imported 201 keys in .*\nleft 1 key as /m);
    expect(first.output).toContain('sessions and locks are not copied');
    expect(first.output).not.toContain('keys changed');
    expect(first.code).toBe(0);
    expect(await atOurs('kv/all/many/70?raw')).toBe('ours');
    expect(await atOurs('kv/small/a')).toBe('');

    const second = await run(consul.address, ['--prefix', 'all/', '--replace', '-o', 'json']);
    expect(JSON.parse(second.stdout)).toMatchObject({ imported: 202, existing: 0, leftOut: [] });
    const copied = kept(await atOurs('kv/all/?recurse'));
    expect(copied).toHaveLength(202);
    const two = await run(consul.address, ['--prefix=all/', '--prefix=none/', '--replace']);
    expect(two.output).toContain("check --prefix 'none/'; some keys were copied");
    expect(copied).toEqual(kept(await atSource('kv/all/?recurse')));
  });

  it('treats held keys as if their sessions had ended, and names what stays behind', async () => {
    for (const Behavior of ['release', 'delete']) {
      const { ID } = JSON.parse(await atSource('session/create', JSON.stringify({ Behavior })));
      await atSource(`kv/held/${Behavior}?acquire=${ID}`, 'holder');
    }
    await atSource('kv/held/huge', 'x'.repeat(524_289));
    await atSource('kv/held/%FF', 'x');
    const { code, output } = await run(consul.address, ['--prefix', 'held/']);
    expect(output).toContain('NOT imported: 1 key with a value above 512 KiB: held/huge');
    expect(output).toContain('NOT imported: 1 key with a name that is not UTF-8');
    expect(output).toContain('copied without a holder: 1 key held in the source');
    expect(output).toContain('skipped 1 key held by sessions with the behavior "delete"');
    expect(code).toBe(1);
    const [only, ...others] = JSON.parse(await atOurs('kv/held/?recurse'));
    expect([only.Key, only.Session, others]).toEqual(['held/release', undefined, []]);
    expect(await atOurs('session/list')).toBe('[]');
  });

  it('reads over TLS with a client certificate', async () => {
    const { cert, key } = await authority.issue('importer');
    const tls = ['--source-cacert', authority.ca, '--source-cert', cert, '--source-key', key];
    const { output } = await run(consul.secureAddress, ['--prefix', 'small/', ...tls]);
    expect(output).toContain('imported 1 key');
    expect(await atOurs('kv/small/a?raw')).toBe('x');
  });

  it('names the command that reads a file, with or without --consul', async () => {
    const exported = join(authority.directory, 'exported');
    writeFileSync(exported, '[]');
    const cases: [string[], string][] = [
      [['exported'], '`consul kv import '],
      [['@keys.json', '--consul', ours.address], '`consul kv import '],
      [['--consul', ours.address, exported], '`consul kv import '],
      [['backup.snap'], '`consul snapshot restore '],
    ];
    for (const [words, advice] of cases) {
      const line = [process.execPath, MAIN, 'import', 'consul', ...words];
      const command = new Command(line, { cwd: authority.directory });
      expect([await command.ended, command.output]).toEqual([2, expect.stringContaining(advice)]);
    }
  });

  it('says what is wrong and what to do', async () => {
    const closed = `127.0.0.1:${await freePort()}`;
    const { address, secureAddress: secure } = consul;
    const { admin, redis } = ours.cluster.members[0]!.ports;
    const cases: [string, string[], object, number, RegExp][] = [
      [closed, [], {}, 1, /cannot read Consul at .*ECONNREFUSED/],
      [`127.0.0.1:${admin}`, [], {}, 1, /not a port of Consul's HTTP API/],
      [`127.0.0.1:${redis}`, [], {}, 1, /cannot read Consul at /],
      [address, [], { CONSUL_HTTP_TOKEN: '' }, 1, /has ACLs and shows no keys.*--source-token/],
      [address, [], { CONSUL_HTTP_TOKEN: 'wrong' }, 1, /403 ACL not found.*--source-token/],
      [secure, [], {}, 1, /uses TLS: begin the address with https/],
      [`https://${address}`, [], {}, 1, /does not use TLS/],
      [`https://${secure}`, [], {}, 1, /--source-cacert/],
      [secure, ['--source-cacert', authority.ca], {}, 1, /--source-cert/],
      [address, ['--consul', closed], {}, 1, /cannot write to .*--listen-consul/],
      [address, [], { LOCKSTEP_CONSUL_TOKEN_FILE: '' }, 1, /requires a token.*--consul-token-file/],
      [ours.address, [], {}, 2, /that is the source/],
      [`http://${address}/v1/kv/app`, [], {}, 2, /--prefix/],
      [`${address}?token=${SOURCE_TOKEN}`, [], {}, 2, /--source-token-file/],
    ];
    for (const [source, flags, variables, code, message] of cases) {
      const result = await run(source, ['--prefix', 'small/', ...flags], variables);
      expect(result).toMatchObject({ code, output: expect.stringMatching(message) });
      expect(result.output).not.toContain(SOURCE_TOKEN);
    }
  });
});
