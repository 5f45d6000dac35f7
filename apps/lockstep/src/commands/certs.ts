import { LockstepError } from '@lockstep/model';
import { printJson } from '../client/output.ts';
import { issueCertificate, openAuthority } from './certificates.ts';

const CLIENT = 'client';

/** Writes certificates for one member and its clients, and prints the lines that use them. */
export async function makeCertificates(
  directory: string,
  hosts: readonly string[],
  clients: readonly string[],
  json = false,
): Promise<void> {
  const names = clients.length > 0 ? clients : [CLIENT];
  for (const name of names) {
    if (/^[\w.@-]{1,64}$/.test(name) && name !== 'ca' && name !== 'member') continue;
    const why = 'accepts 1 to 64 letters, digits, dots, dashes and @, but neither ca nor member';
    throw new LockstepError('INVALID_OPTION', 'client', `'${name}'`, why);
  }
  const authority = await openAuthority(directory);
  const member = await issueCertificate(directory, authority, 'member', hosts);
  const issued = [];
  for (const name of names) issued.push(await issueCertificate(directory, authority, name));
  const ca = `${directory}/ca.pem`;
  if (json) {
    printJson({ ca, member, clients: issued.map((files, i) => ({ name: names[i], ...files })) });
    return;
  }
  const lines = [
    `written to ${directory}: ca, member (for ${hosts.join(', ')}), ${names.join(', ')}`,
    '',
    '  lockstep serve \\',
    `    --cert-file ${member.cert} --key-file ${member.key} --trusted-ca-file ${ca} \\`,
    `    --peer-cert-file ${member.cert} --peer-key-file ${member.key} \\`,
    `    --peer-trusted-ca-file ${ca} \\`,
    '    --listen-redis-tls 127.0.0.1:6380 --listen-zookeeper-tls 127.0.0.1:2281',
    '',
    ...issued
      .slice(0, 1)
      .flatMap(({ cert, key }) => [
        `  etcdctl --cacert ${ca} --cert ${cert} --key ${key} endpoint health`,
        `  redis-cli -p 6380 --tls --cacert ${ca} --cert ${cert} --key ${key} PING`,
      ]),
    '',
    `Keep ${directory}/ca-key.pem private: it signs certificates. In production, use your own CA.`,
  ];
  console.log(lines.join('\n'));
}
