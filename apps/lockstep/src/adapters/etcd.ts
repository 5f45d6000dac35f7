import {
  AutoCompaction,
  etcdAdapter,
  isEtcdAuthEnabled,
  parseTokenOption,
} from '@lockstep/adapter-etcd';
import type { OpenAdapter, RequestMeter } from '@lockstep/replica';
import { nodeClock } from '../member/node-ports.ts';
import { parseDuration } from '../settings/option-value.ts';
import { followFiles, type SettingsLog } from '../settings/secret-file.ts';
import { listenAddressesOf } from '../settings/security.ts';
import { etcdPortOf } from './etcd-address.ts';
import { otherProtocolsOf } from './etcd-snapshots.ts';
import { allowedHostsOf } from './host-names.ts';
import { portOf } from './port.ts';
import { ADAPTER_PORTS, type MemberContext, openWith, type Registration } from './registration.ts';
import { startWork } from './work.ts';

/** etcd compacts by count only this often, so its clients can finish a list during a burst. */
const REVISION_MODE_GRACE_MS = 5 * 60_000;

export const etcd: Registration = {
  adapter: etcdAdapter,
  ports: (settings) => [
    etcdPortOf(settings),
    { ...portOf(settings, 'metrics'), servesNoData: true },
  ],
  requiresAuthentication: (_settings, state) => state !== undefined && isEtcdAuthEnabled(state),
  prepare({ settings, meter, log }) {
    const jwt = followTokenKeys(settings['auth-token'], log);
    const isByCount =
      settings['auto-compaction-mode'] === 'revision' &&
      Number(settings['auto-compaction-retention']) > 0;
    const graceMs = isByCount ? REVISION_MODE_GRACE_MS : 0;
    return {
      open: (member) => open(member, meter, jwt),
      startBackground({ replica, log }) {
        const compaction = new AutoCompaction({ replica, clock: nodeClock, graceMs });
        const work = startWork(replica, log);
        return { close: (done) => work.close(() => compaction.close(done)) };
      },
    };
  },
};

type Jwt = ReturnType<typeof parseTokenOption>;

/** Undefined for simple tokens. Throws INVALID_OPTION. */
function followTokenKeys(option: string, log: SettingsLog): Jwt {
  const read = (): Jwt => parseTokenOption(option);
  const files = [...option.matchAll(/,(?:priv|pub)-key=([^,]+)/g)].map(([, file]) => file!);
  if (files.length === 0) return read();
  const name = `--auth-token ${files.join(', ')}`;
  const describe = (): string => 'tokens of another key are no longer valid';
  const keys = followFiles({ name, files, read, describe }, log);
  return {
    ...keys.latest!,
    get signingKey() {
      return keys.latest!.signingKey;
    },
    get checkingKey() {
      return keys.latest!.checkingKey;
    },
  };
}

async function open(
  member: MemberContext,
  meter: RequestMeter,
  jwt: Jwt,
): Promise<OpenAdapter | undefined> {
  const { settings, security, replica, metrics, isProtected, audit, startGate } = member;
  const [first, ...others] = listenAddressesOf(settings, 'listen-etcd', security);
  if (first === undefined) return undefined;
  const grpc = settings['etcd-grpc'] === 'grpc-js' ? 'grpc-js' : 'builtin';
  return openWith(etcdAdapter, {
    grpc,
    replica,
    ports: ADAPTER_PORTS,
    ...first,
    others,
    jwt,
    metricsAddresses: listenAddressesOf(settings, 'listen-metrics', security),
    settings: {
      isProtected,
      otherProtocols: otherProtocolsOf(member, nodeClock),
      audit,
      meter,
      startGate,
      authTokenTtlMs: Number(settings['auth-token-ttl']) * 1000,
      bcryptCost: Number(settings['bcrypt-cost']),
      certificatesNameUsers: settings['client-cert-auth'] === 'true',
      electionTimeoutMs: parseDuration(settings['election-timeout']) ?? 1000,
      peerScheme: security.peers === undefined ? 'http' : 'https',
      requestBytesMax: Number(settings['max-request-bytes']),
      timesCalls: settings.metrics === 'extensive',
      corsOrigins: settings.cors.split(','),
      hosts: allowedHostsOf(settings),
      txnOperationsMax: Number(settings['max-txn-ops']),
      watchProgressIntervalMs: parseDuration(settings['watch-progress-notify-interval'])!,
    },
    metrics: (answer) =>
      void metrics.text().then(
        (text) => answer(undefined, text),
        (error: Error) => answer(error, ''),
      ),
  });
}
