// Checks that an incoming connection's certificate is a member's. Outgoing connections need no such
// rule: TLS itself checks that the server's certificate names the target host.
import type { Socket } from 'node:net';
import type { PeerCertificate } from 'node:tls';
import { type Credentials, commonNameOf, namesAnyHost, namesHost } from '@lockstep/listener';
import type { MemberId, PeerAddress } from '@lockstep/model';
import { originOf } from './connection-limiter.ts';

/** The refusal sent to the other side. It must fit into a WebSocket close frame. */
export const NOT_A_MEMBER =
  "the certificate must name the member's host, or pass --peer-cert-allowed-cn or -hostname";

const REMEDY =
  'A member needs a certificate that names the host of its peer address, a CA that signs no ' +
  'clients, or --peer-cert-allowed-cn or --peer-cert-allowed-hostname on every member';
const SHOWN_MAX = 200;

/** A certificate that may be a client's must name the host of the member that it claims to be. */
export class MemberCertificates {
  readonly #doubtful = new WeakMap<Socket, PeerCertificate>();
  readonly #addresses: () => readonly PeerAddress[];
  readonly #refused: (cause: string, remedy: string) => void;

  /** `addresses` may list a member several times. */
  constructor(
    addresses: () => readonly PeerAddress[],
    refused: (cause: string, remedy: string) => void,
  ) {
    this.#addresses = addresses;
    this.#refused = refused;
  }

  /** Records a verified certificate. Returns false if it cannot belong to any member. */
  presented(socket: Socket, certificate: PeerCertificate, credentials: Credentials): boolean {
    if (credentials.isMember(certificate)) return true;
    this.#doubtful.set(socket, certificate);
    if (namesAnyHost(certificate)) return true;
    this.#refuse(socket, certificate, 'names no host');
    return false;
  }

  /**
   * Whether the connection may act as `member`. Reports a refusal. If `member` is omitted or its
   * address is unknown, the certificate may name the host of any member.
   */
  admits(socket: Socket, member?: MemberId): boolean {
    const certificate = this.#doubtful.get(socket);
    if (certificate === undefined) return true;
    const all = this.#addresses().filter(({ address }) => address !== '');
    const own = all.filter(({ id }) => id === member);
    const hosts = new Set((own.length > 0 ? own : all).map(({ address }) => hostOf(address)));
    if ([...hosts].some((host) => namesHost(certificate, host))) return true;
    const whose = own.length > 0 ? `member ${member}` : 'a known member';
    this.#refuse(
      socket,
      certificate,
      `does not name the host of ${whose} (${[...hosts].join(', ')})`,
    );
    return false;
  }

  #refuse(socket: Socket, certificate: PeerCertificate, fault: string): void {
    const name = JSON.stringify((commonNameOf(certificate) ?? '').slice(0, SHOWN_MAX));
    const cause = `its certificate ${name} may be a client's, and ${fault}`;
    this.#refused(`${originOf(socket)} was refused at the peer port: ${cause}`, REMEDY);
  }
}

const hostOf = (address: string): string => address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
