import { expect, onTestFinished } from 'vitest';
import { TestAuthority } from '../../support/certificates.ts';
import { freePort } from '../../support/ports.ts';
import { ETCD_NEWEST, startReference } from '../etcd-targets.ts';
import { Etcdctl, type Format } from './etcdctl.ts';
import { startAgreed } from './sides.ts';

/** make-mirror reads pages of 1,000. */
const KEYS = 1001;
/** Ten keys are deleted at once, one is put. */
const CHANGES = 11;

/** For this test an etcd and one of ours, behind TLS with certificates of clients and a login. */
export async function startDestinations(): Promise<Etcdctl[]> {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const { cert, key } = await authority.issueLocal('mirror');
  const flags = [
    '--cert-file',
    cert,
    '--key-file',
    key,
    '--trusted-ca-file',
    authority.ca,
    '--bcrypt-cost',
    '4',
  ];
  const [plain, secure] = [await freePort(), await freePort()];
  const urls = `--listen-client-urls=http://127.0.0.1:${plain},https://127.0.0.1:${secure}`;
  const theirs = await startReference(ETCD_NEWEST, [...flags, urls], plain);
  onTestFinished(() => theirs.close());
  const ours = await startAgreed(1, flags);
  onTestFinished(() => ours.stop());
  const tls = `--cacert=${authority.ca} --cert=${cert} --key=${key}`;
  const prepare = async (port: number): Promise<Etcdctl> => {
    const etcdctl = new Etcdctl(`https://127.0.0.1:${port}`, { tls });
    await etcdctl.run(
      'user add root:r <tls> ; user grant-role root root <tls> ; auth enable <tls>',
      'simple',
    );
    return etcdctl;
  };
  return await Promise.all([secure, ours.members[0]!.ports.etcd].map(prepare));
}

/** Gives the revision after it. */
async function fill(source: Etcdctl, prefix: string): Promise<number> {
  const puts = Array.from({ length: KEYS }, (_, i) => ({
    request_put: { key: btoa(`${prefix}${1000 + i}`), value: btoa(`${i}`) },
  }));
  let revision = 0;
  while (puts.length > 0) {
    const request = { success: puts.splice(0, 100) };
    revision = Number(
      (await source.ask<{ header: { revision: string } }>('kv/txn', request)).header.revision,
    );
  }
  return revision;
}

/**
 * One mirror copies what is there and what changes then, another only the changes. Gives what they
 * print, and what the destination holds afterwards.
 */
export async function mirror(
  source: Etcdctl,
  destination: Etcdctl,
  format: Format,
): Promise<string> {
  const revision = await fill(source, `m/${format}/`);
  source.names.destination = destination.endpoint;
  const command = [
    'make-mirror <destination> --prefix m/ --dest-user root --dest-password r',
    `--dest-insecure-transport=false ${destination.names.tls!.replaceAll('--', '--dest-')}`,
  ].join(' ');
  const copy = async (flags: string, count: number): Promise<string> => {
    const shown = await source.run(`${command} ${flags} >> ${count}`, format);
    expect(shown, `to ${destination.endpoint}`).toBe(`${count}[0]`);
    return shown;
  };
  const there = (line: string) => destination.run(`--user root:r ${line}`, 'simple');
  const change = async (): Promise<string> => {
    // With the first key that arrives the revision of the copy is settled.
    await there(`watch copy/${format}/1000 --rev 1 <tls> >> PUT`);
    return await source.run('del m/<format>/100 --prefix ; put m/<format>/last 1', format);
  };
  const printed = await Promise.all([
    copy('--dest-prefix copy/ --max-txn-ops 3', KEYS + CHANGES),
    copy(`--no-dest-prefix --rev ${revision + 1}`, CHANGES),
    change(),
  ]);
  const held = [`copy/${format}/`, `${format}/`].map((prefix) =>
    there(`get ${prefix} --prefix <tls>`),
  );
  return [...printed, ...(await Promise.all(held))].join('\n');
}
