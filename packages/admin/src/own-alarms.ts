// Alarms that only the affected member can detect. It gossips them to the others.
import type { ReplicaStatus } from '@lockstep/replica';
import type { Alarm } from './api.ts';
import { type Instruments, SLOW_SYNC_MS } from './instruments.ts';

/** This many slow log writes in a row indicate a slow disk. A paused process delays only one. */
const SLOW_SYNCS_MAX = 5;
/** An event loop that is this busy also notices late that a write has finished. */
const OVERLOAD_SHARE = 0.9;
/** A peer that is killed also hangs up, but only once. */
const HANG_UPS_MAX = 3;
const DAY_MS = 86_400_000;
const EXPIRY_WARNING_MS = 30 * DAY_MS;
/** A member that is refused tries again every second. */
const REFUSAL_SHOWN_MS = 60_000;

/** A certificate or revocation list that this member uses. Times are in ms since 1970. */
export interface CertificateFile {
  readonly path: string;
  readonly validFrom: number;
  readonly validTo: number;
  /** Given for a revocation list: how its file is encoded. */
  readonly listFormat?: 'PEM' | 'DER';
  /** Why TLS connections with it will fail. `reason` continues a sentence about the file. */
  readonly fault?: { readonly reason: string; readonly remedy: string } | undefined;
}

export interface OwnFacts {
  readonly name: string;
  readonly status: ReplicaStatus;
  readonly quorum: boolean;
  readonly nowMs: number;
  readonly instruments: Instruments | undefined;
  readonly certificates: readonly CertificateFile[];
  readonly peersSecured: boolean;
  /** The part of the last seconds for which this member's event loop was busy, and the leader's. */
  readonly busyShare: number;
  readonly leaderBusyShare: number;
  readonly members?: readonly { readonly id: number; readonly peerAddress: string }[];
  nameOf(member: number): string;
}

export function ownAlarms(facts: OwnFacts): Alarm[] {
  return [
    ...diskAlarms(facts),
    ...damageAlarms(facts),
    ...peerAlarms(facts),
    ...refusalAlarms(facts),
    ...facts.certificates.flatMap((file) => [
      ...faultAlarms(file, facts),
      ...expiryAlarms(file, facts),
    ]),
  ];
}

const OVERLOAD_ADVICE = {
  remedy: 'Find the clients that cause the load. If there are none, give the member more CPU.',
  command: 'lockstep clients',
};

function diskAlarms(facts: OwnFacts): Alarm[] {
  const { name, status, quorum, instruments, busyShare } = facts;
  const isOverloaded = busyShare >= OVERLOAD_SHARE;
  if (status.diskFull) {
    const reason = `The disk of ${name} is full, so it stores no writes.`;
    const remedy = `Free space on the disk of its data directory. ${name} then continues.`;
    return [{ id: 'disk-full', level: 'error', member: name, reason, remedy, command: 'df -h' }];
  }
  const hasSlowSyncs = (instruments?.slowSyncs ?? 0) >= SLOW_SYNCS_MAX;
  if (hasSlowSyncs && isOverloaded) {
    const busy = `${Math.min(100, Math.round(100 * busyShare))}%`;
    const reason = `${name} is overloaded: it is busy ${busy} of the time, so writes are slow.`;
    return [{ id: 'overloaded', level: 'warning', member: name, reason, ...OVERLOAD_ADVICE }];
  }
  if (hasSlowSyncs) {
    const reason = `The last log writes of ${name} each took more than ${SLOW_SYNC_MS} ms.`;
    const remedy = 'Move its data directory to a faster disk, or other load off that disk.';
    const command = 'iostat -x 1 5';
    return [{ id: 'disk-slow', level: 'warning', member: name, reason, remedy, command }];
  }
  const { stalledMs = 0 } = status;
  if (!quorum || stalledMs === 0) return [];
  const seconds = Math.floor(stalledMs / 1000);
  const reason = `${name} has a leader but has applied nothing for ${seconds} s.`;
  if (isOverloaded || facts.leaderBusyShare >= OVERLOAD_SHARE) {
    const cause = `${reason} ${isOverloaded ? name : facts.nameOf(status.leader)} is overloaded.`;
    return [{ id: 'stalled', level: 'error', member: name, reason: cause, ...OVERLOAD_ADVICE }];
  }
  const remedy = `Check the disks and logs of ${name} and of the leader.`;
  const command = 'lockstep status';
  return [{ id: 'stalled', level: 'error', member: name, reason, remedy, command }];
}

function damageAlarms({ name, status }: OwnFacts): Alarm[] {
  const { health, scrub, configuration, member } = status;
  const about = { id: 'damage', member: name, command: 'lockstep status' };
  // A learner that joins has no data yet, and waits for its first snapshot.
  const isReplaced = health.includes('being replaced') && configuration.voters.includes(member);
  if (isReplaced || /damaged|being repaired/.test(health)) {
    const reason = `${name} cannot use its stored data: ${health}.`;
    const remedy =
      'It repairs itself from the other members, so start every member that is down. ' +
      'If this lasts, replace it, which needs a quorum (docs/operations/recovery.md).';
    return [{ ...about, level: 'error', reason, remedy }];
  }
  if (scrub === undefined || scrub.damages === 0) return [];
  const reason = `${name} has found damaged files since it started: ${scrub.damages}.`;
  const remedy = 'Its log names them. Check the disk. A restart clears this alarm.';
  return [{ ...about, level: 'warning', reason, remedy }];
}

/** Who answered instead of the expected member, by its handshake or its certificate's hosts. */
function otherMemberIn(failure: string, { members = [], nameOf }: OwnFacts): string | undefined {
  const [, id] = /(\d+)(?: is this member)?: check addresses$/.exec(failure) ?? [];
  if (id !== undefined) return nameOf(Number(id));
  const [, listed = ''] = /is not in the cert's (?:altnames|list): (.*)/.exec(failure) ?? [];
  const hosts = listed.split(', ').map((host) => host.replace(/^(DNS|IP Address):/, ''));
  const owners = members.filter(
    ({ peerAddress }) => peerAddress !== '' && hosts.includes(peerAddress.replace(/:\d+$/, '')),
  );
  return owners.length === 1 ? `The certificate of ${nameOf(owners[0]!.id)}` : undefined;
}

function peerAlarms(facts: OwnFacts): Alarm[] {
  const { name, status, instruments, peersSecured, nameOf } = facts;
  return status.peers.flatMap(({ id, connected }): Alarm[] => {
    const failure = connected ? undefined : instruments?.connectionFailures.get(id);
    if (failure === undefined) return [];
    const peer = nameOf(id);
    const other = otherMemberIn(failure.reason, facts);
    if (other !== undefined) {
      const reason = `${other} answers at ${failure.address}, the peer address of ${peer}.`;
      const remedy =
        'Addresses, DNS names or folders were swapped. Start each member at its own address, ' +
        'with its own data and certificate. No member needs to be replaced.';
      const command = 'lockstep status';
      return [{ id: 'address-swapped', level: 'error', member: peer, reason, remedy, command }];
    }
    const alarm = (member: string, reason: string, remedy: string): Alarm[] => {
      const command = `openssl s_client -connect ${failure.address} -showcerts </dev/null`;
      return [{ id: 'peer-certificate', level: 'error', member, reason, remedy, command }];
    };
    const reissue = (member: string): string =>
      `Give ${member} a --peer-cert-file that is valid for its peer address and signed by the ` +
      "CA in every member's --peer-trusted-ca-file. Renewed files are read without a restart.";
    const enableTls = 'Start all members with peer certificates, or none.';
    if (/certificate|\bCRL\b/i.test(failure.reason)) {
      const reason = `${name} refuses the peer certificate of ${peer}: ${failure.reason}.`;
      return alarm(peer, reason, reissue(peer));
    }
    if (/wrong version number|packet length too long/.test(failure.reason)) {
      return alarm(peer, `${name} uses peer TLS, but ${peer} does not.`, enableTls);
    }
    // A TLS server ends the connection of a client that it does not trust, and gives no reason.
    if (failure.reason !== 'socket hang up' || failure.times < HANG_UPS_MAX) return [];
    const closes = `${peer} closes every connection from ${name}`;
    return peersSecured
      ? alarm(name, `${closes}: it probably refuses the certificate of ${name}.`, reissue(name))
      : alarm(name, `${closes}: it probably requires peer TLS.`, enableTls);
  });
}

function refusalAlarms({ name, instruments, nowMs }: OwnFacts): Alarm[] {
  const refusal = instruments?.lastCertificateRefusal;
  if (refusal === undefined || nowMs - refusal.at > REFUSAL_SHOWN_MS) return [];
  return [
    {
      id: 'certificate-refused',
      level: 'warning',
      member: name,
      reason: `On ${name}, ${refusal.cause}.`,
      remedy: `If that is no member, find out who uses the certificate. ${refusal.remedy}.`,
      command: 'lockstep member list',
    },
  ];
}

export const quoted = (path: string): string => `'${path.replaceAll("'", "'\\''")}'`;

function faultAlarms({ path, fault }: CertificateFile, { name }: OwnFacts): Alarm[] {
  if (fault === undefined) return [];
  return [
    {
      id: 'certificate-unsuitable',
      level: 'warning',
      member: name,
      reason: `The file ${path} of ${name} ${fault.reason}.`,
      remedy: fault.remedy,
      command: `openssl x509 -noout -text -in ${quoted(path)}`,
    },
  ];
}

function expiryAlarms(file: CertificateFile, { name, nowMs }: OwnFacts): Alarm[] {
  const { path, validFrom, validTo, listFormat } = file;
  // A short-lived certificate is renewed late by design.
  if (validTo - nowMs > Math.min(EXPIRY_WARNING_MS, (validTo - validFrom) / 4)) return [];
  const hasExpired = validTo <= nowMs;
  const when = `${hasExpired ? 'expired' : 'expires'} at ${new Date(validTo).toISOString()}`;
  const remedy = 'Replace the file. The member reads it again without a restart.';
  if (listFormat !== undefined) {
    return [
      {
        id: 'certificate-crl-expiry',
        level: 'warning',
        member: name,
        reason: `The revocation list ${path} of ${name} ${when}.`,
        remedy: `${remedy} An expired list stays in use, but lacks newer revocations.`,
        command: `openssl crl -noout -issuer -nextupdate -inform ${listFormat} -in ${quoted(path)}`,
      },
    ];
  }
  return [
    {
      id: hasExpired ? 'certificate-expired' : 'certificate-expiry',
      level: hasExpired ? 'error' : 'warning',
      member: name,
      reason: `The certificate ${path} of ${name} ${when}.`,
      remedy: `${remedy} If \`lockstep init\` wrote it, \`lockstep init renew\` makes a new one.`,
      command: `openssl x509 -noout -subject -dates -in ${quoted(path)}`,
    },
  ];
}
