import {
  addressesOf,
  formatAddress,
  isLoopback,
  isSocket,
  isWildcard,
  parseAddress,
} from '../settings/option-value.ts';
import { speaksTls } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';

/** One `--listen-NAME` flag of a member. */
export interface Port {
  readonly name: string;
  /** The flag's value: addresses, or `none`. */
  readonly listen: string;
  /** The address in the member's record, which other members and clients see. */
  readonly published?: string | undefined;
  /** Whether its clients must present a certificate. */
  readonly requiresCertificate?: boolean;
  /** It serves metrics and health only. */
  readonly servesNoData?: boolean;
}

type NamesWith<Prefix extends string, Key = keyof Settings> = Key extends `${Prefix}${infer Name}`
  ? Name
  : never;
type PortName = NamesWith<'listen-'>;
type PublishedName = Exclude<NamesWith<'advertise-'>, 'peer'> & PortName;

export function portOf(settings: Settings, name: PortName): Port {
  const listen = settings[`listen-${name}`];
  const requiresCertificate = settings['trusted-ca-file'] !== '' && isAllTls(settings, name);
  return { name, listen, requiresCertificate };
}

const isAllTls = (settings: Settings, name: PortName): boolean =>
  addressesOf(settings[`listen-${name}`]).every((one) =>
    speaksTls(settings, `listen-${name}`, one),
  );

/** An HTTP port. With TLS it is published as an https URL. */
export function httpPortOf(settings: Settings, name: PublishedName): Port {
  const port = portOf(settings, name);
  const advertised = addressesOf(settings[`advertise-${name}`]);
  const isSecure = (address: string): boolean => speaksTls(settings, `listen-${name}`, address);
  return { ...port, published: publishedAddress(addressesOf(port.listen), advertised, isSecure) };
}

export const publishedPortOf = (settings: Settings, name: PublishedName): Port =>
  tcpPortOf(settings, name, addressesOf(settings[`advertise-${name}`]));

/** The TLS-only port of a protocol. It is published with the host that the protocol advertises. */
export function tlsPortOf(settings: Settings, protocol: 'redis' | 'zookeeper'): Port {
  const advertised = atHostOf(
    settings[`advertise-${protocol}`],
    settings[`listen-${protocol}-tls`],
  );
  return tcpPortOf(settings, `${protocol}-tls`, advertised);
}

/** A TLS port on all addresses is published with the peer host, which `init` certifies. */
function tcpPortOf(settings: Settings, name: PortName, advertised: readonly string[]): Port {
  const port = portOf(settings, name);
  const [fallback] = isAllTls(settings, name)
    ? atHostOf(settings['advertise-peer'], port.listen)
    : [];
  const published = publishedAddress(addressesOf(port.listen), advertised, () => false);
  return { ...port, published: published ?? fallback };
}

function atHostOf(advertised: string, listened: string): string[] {
  const [other, own] = [advertised, listened].map((text) =>
    parseAddress(addressesOf(text)[0] ?? ''),
  );
  return other && own ? [formatAddress({ host: other.host, port: own.port })] : [];
}

/** The advertised address, or else a usable one of the listener. */
function publishedAddress(
  listened: readonly string[],
  advertised: readonly string[],
  isSecure: (address: string) => boolean,
): string | undefined {
  if (listened.length === 0) return undefined;
  // Other machines cannot use a Unix socket: it is published only when nothing else is advertised.
  if (advertised.length > 0 && advertised.every(isSocket)) return advertised[0];
  const reachable = listened.filter((text) => !isWildcard(text) && isRemote(text));
  const given = [...advertised, ...reachable, ...listened];
  const text = given.find((one) => !isSocket(one) && !isWildcard(one));
  const address = text === undefined ? undefined : parseAddress(text);
  if (text === undefined || address === undefined) return undefined;
  // An advertised address without a scheme takes the scheme of the listeners.
  const usesTls = isSecure(text) || (!text.startsWith('http://') && listened.every(isSecure));
  return `${usesTls ? 'https://' : ''}${formatAddress(address)}`;
}

/** Whether other machines can connect to a listener at this address. */
export const isRemote = (text: string): boolean => !isSocket(text) && !isLoopback(text);

export function plainAddress(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}
