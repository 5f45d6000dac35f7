import { isUnspecified } from '../member/initial-cluster.ts';
import { addressesOf, formatAddress, isSocket, parseAddress } from '../settings/option-value.ts';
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
  const requiresCertificate = name.endsWith('-tls') && settings['trusted-ca-file'] !== '';
  return { name, listen: settings[`listen-${name}`], requiresCertificate };
}

/** `isSecure` decides whether an address is published as an https URL. */
export function publishedPortOf(
  settings: Settings,
  name: PublishedName,
  isSecure: (address: string) => boolean = () => false,
): Port {
  const port = portOf(settings, name);
  const advertised = addressesOf(settings[`advertise-${name}`]);
  const listened = addressesOf(port.listen);
  return {
    ...port,
    published: publishedAddress(listened, advertised, isSecure),
    requiresCertificate: settings['trusted-ca-file'] !== '' && listened.every(isSecure),
  };
}

/** The TLS-only port of a protocol. It is published with the host that the protocol advertises. */
export function tlsPortOf(settings: Settings, protocol: 'redis' | 'zookeeper'): Port {
  const port = portOf(settings, `${protocol}-tls`);
  const listened = addressesOf(port.listen);
  const own = parseAddress(listened[0] ?? '');
  const host = parseAddress(addressesOf(settings[`advertise-${protocol}`])[0] ?? '')?.host;
  const advertised = own && host ? [formatAddress({ host, port: own.port })] : [];
  return { ...port, published: publishedAddress(listened, advertised, () => false) };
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
  const reachable = listened.filter((text) => !isUnspecified(text) && isRemote(text));
  const given = [...advertised, ...reachable, ...listened];
  const text = given.find((one) => !isSocket(one) && !isUnspecified(one));
  const address = text === undefined ? undefined : parseAddress(text);
  if (text === undefined || address === undefined) return undefined;
  // An advertised address without a scheme takes the scheme of the listeners.
  const usesTls = isSecure(text) || (!text.startsWith('http://') && listened.every(isSecure));
  return `${usesTls ? 'https://' : ''}${formatAddress(address)}`;
}

/** Whether other machines can connect to a listener at this address. */
export const isRemote = (text: string): boolean =>
  !isSocket(text) && !/^(localhost|127\.[\d.]+|::1)$/.test(parseAddress(text)?.host ?? '');

export function plainAddress(text: string): string | undefined {
  const address = parseAddress(text);
  return address && formatAddress(address);
}
