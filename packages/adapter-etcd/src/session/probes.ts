import type { ServerResponse } from 'node:http';
import { AlarmType } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { raisedAlarms } from '../state/alarms.ts';
import { ETCD_ERRORS } from '../wire/errors.ts';

/** Reports a failure with etcd's text, or undefined. */
type Check = (server: EtcdServer, done: (failure: string | undefined) => void) => void;

const CHECKS: Readonly<Record<string, Check>> = {
  serializable_read: (server, done) =>
    done(server.replica.serving ? undefined : ETCD_ERRORS.NO_LEADER.message),
  linearizable_read: (server, done) => {
    if (server.replica.status().diskFull) return done('no space left on the disk');
    if (!server.hasLeader) return done(ETCD_ERRORS.NO_LEADER.message);
    return server.readIndex(
      () => done(undefined),
      (error) => done(error.message),
    );
  },
  non_learner: (server, done) => done(server.isLearner ? 'not supported for learner' : undefined),
  data_corruption: (server, done) => {
    const { replica } = server;
    const { health } = replica.status();
    const isRaised = raisedAlarms(replica.state).some(({ alarm }) => alarm === AlarmType.CORRUPT);
    if (isRaised) done('alarm activated: CORRUPT');
    else done(/damage|corrupt/.test(health) ? health : undefined);
  },
};

/** `livez`: the member needs no restart. `readyz`: it can serve clients. */
const PROBES: Readonly<Record<string, readonly string[]>> = {
  livez: ['serializable_read'],
  readyz: ['serializable_read', 'linearizable_read', 'non_learner', 'data_corruption'],
};

/**
 * Answers Kubernetes' `/livez` and `/readyz`, or a single check (`/readyz/non_learner`). `exclude`
 * skips a check, and `verbose` lists them all. Returns false for any other path.
 */
export function answerProbe(server: EtcdServer, url: URL, response: ServerResponse): boolean {
  const [, probe = '', only, ...rest] = url.pathname.split('/');
  const checks = PROBES[probe];
  if (checks === undefined || rest.length > 0) return false;
  if (only !== undefined && !checks.includes(only)) return false;
  const excluded = url.searchParams.getAll('exclude');
  const names = checks.filter((name) => (only ?? name) === name && !excluded.includes(name));
  const lines = new Map<string, string>();
  let failed = false;
  const finish = (): void => {
    const listed = names.map((name) => `${lines.get(name)}\n`).join('');
    response.writeHead(failed ? 503 : 200, { 'Content-Type': 'text/plain; charset=utf-8' });
    if (failed) response.end(`${listed}\n`);
    else response.end(url.searchParams.has('verbose') ? `${listed}ok\n` : 'ok\n');
  };
  for (const name of names) {
    CHECKS[name]!(server, (failure) => {
      failed ||= failure !== undefined;
      server.healthCounts.checked(probe, name, failure === undefined ? 'success' : 'error');
      lines.set(name, failure === undefined ? `[+]${name} ok` : `[-]${name} failed: ${failure}`);
      if (lines.size === names.length) finish();
    });
  }
  if (names.length === 0) finish();
  return true;
}
