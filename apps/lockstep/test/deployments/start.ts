// What a start means, found by the code of `lockstep serve` without opening a port.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { TestAuthority } from '../../../../test/support/certificates.ts';
import { createProgram } from '../../src/cli/program.ts';
import { givenFlags } from '../../src/cli/serve.ts';
import { refuseDiscoveryService } from '../../src/member/discovery.ts';
import { initialClusterOf } from '../../src/member/initial-cluster.ts';
import { refuseZooMistakes } from '../../src/member/zoo-mistakes.ts';
import { optionSeeds } from '../../src/settings/option-seeds.ts';
import { type ListenerFlag, listenAddressesOf, openSecurity } from '../../src/settings/security.ts';
import { readServeSettings, withOrigin } from '../../src/settings/sources.ts';

export interface Deployment {
  readonly flags?: string;
  /** `NAME=value` words. */
  readonly variables?: string;
  /** Contents by name. `$DIR` is their directory, and `$CERT`, `$KEY` and `$CA` are valid files. */
  readonly files?: Readonly<Record<string, string>>;
}

const words = (text: string): string[] => text.match(/\S+/g) ?? [];

function flagsOf(line: readonly string[]): Record<string, string> {
  const program = createProgram();
  const serve = program.commands.find((command) => command.name() === 'serve')!;
  serve
    .exitOverride()
    .configureOutput({ writeErr() {} })
    .action(() => {});
  program.parse(['serve', ...line], { from: 'user' });
  return givenFlags(serve);
}

/** Call it once in a test file. */
export async function prepareStarts() {
  const authority = new TestAuthority();
  afterAll(() => authority.remove());
  const { cert, key } = await authority.issue('member', ['10.0.0.1']);
  const places: Record<string, string> = {
    ...{ DIR: authority.directory, CA: authority.ca, CERT: cert, KEY: key },
  };
  const filled = (text = ''): string =>
    text.replace(/\$(DIR|CA|CERT|KEY)/g, (_, one) => places[one]!);

  return ({ flags, variables, files = {} }: Deployment) => {
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(authority.directory, name), filled(text));
    }
    const environment = Object.fromEntries(
      words(filled(variables)).map((one) => one.split(/=(.*)/)),
    );
    const read = readServeSettings(flagsOf(words(filled(flags))), environment);
    const { settings, zoo } = read;
    try {
      refuseDiscoveryService(read);
      refuseZooMistakes(zoo);
      const security = openSecurity(settings, { info() {}, warn() {} }, zoo?.keyStores);
      const { self, members } = initialClusterOf(settings);
      const at = (flag: ListenerFlag): string =>
        listenAddressesOf(settings, flag, security)
          .map(({ address, credentials }) => (credentials ? `tls:${address}` : address))
          .join(' ');
      return {
        self: `${self.name}=${self.dialAddress}`,
        voters: members.filter(({ observer }) => !observer).length,
        peer: at('listen-peer'),
        etcd: at('listen-etcd'),
        metrics: at('listen-metrics'),
        zookeeper: `${at('listen-zookeeper')} ${at('listen-zookeeper-tls')}`.trim(),
        needsCertificate: security.clients?.asksClients === true,
        options: Object.fromEntries(optionSeeds(settings)),
        settings,
        server: zoo?.server,
        usesEtcdSettings: read.usesEtcdSettings,
        warnings: read.warnings.join('\n'),
      };
    } catch (error) {
      throw withOrigin(error as Error, read);
    }
  };
}
