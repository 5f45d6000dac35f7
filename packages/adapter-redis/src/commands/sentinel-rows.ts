// How SENTINEL describes an instance. It has all of Redis's fields, because typed clients and
// exporters parse them. Members send each other no PING or INFO, so the ages of those are 0.
import type { ByteString } from '@lockstep/model';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';
import type { ServerContext } from '../local/client-session.ts';
import { nodeId, type PublishedMember, publishedMembers } from '../local/modes.ts';
import { replicasOf } from '../local/sentinel-replicas.ts';
import type { Reply } from '../wire/reply.ts';

type Fields = Readonly<Record<string, ByteString | number>>;

const row = (fields: Fields): Reply => ({
  kind: 'map',
  items: Object.entries(fields).flat().map(String),
});

const electionMs = ({ replica }: ServerContext): number =>
  replica.state.option(ELECTION_TIMEOUT_OPTION);

function instance(
  server: ServerContext,
  one: PublishedMember,
  name: ByteString,
  flags: string,
): Fields {
  return {
    name,
    ip: one.host,
    port: one.port,
    runid: nodeId(one),
    flags,
    'link-pending-commands': 0,
    'link-refcount': 1,
    'last-ping-sent': 0,
    'last-ok-ping-reply': 0,
    'last-ping-reply': 0,
    'down-after-milliseconds': electionMs(server),
  };
}

const reported = (role: string): Fields => ({
  'info-refresh': 0,
  'role-reported': role,
  'role-reported-time': 0,
});

export function masterRow(server: ServerContext, master: PublishedMember, name: ByteString): Reply {
  const sentinels = publishedMembers(server, 'redis-sentinel').length;
  return row({
    ...instance(server, master, name, 'master'),
    ...reported('master'),
    'config-epoch': server.replica.status().term,
    'num-slaves': replicasOf(server, master).length,
    'num-other-sentinels': sentinels - 1,
    quorum: Math.floor(sentinels / 2) + 1,
    'failover-timeout': 2 * electionMs(server),
    'parallel-syncs': 1,
  });
}

export function replicaRow(
  server: ServerContext,
  one: PublishedMember,
  master: PublishedMember,
): Reply {
  return row({
    ...instance(server, one, `${one.host}:${one.port}`, 'slave'),
    ...reported('slave'),
    'master-link-down-time': 0,
    'master-link-status': 'ok',
    'master-host': master.host,
    'master-port': master.port,
    'slave-priority': 100,
    // A read at any member sees all that this one has applied.
    'slave-repl-offset': server.replica.state.appliedIndex,
    'replica-announced': 1,
  });
}

export function sentinelRow(server: ServerContext, one: PublishedMember, isDown: boolean): Reply {
  return row({
    ...instance(server, one, nodeId(one), isDown ? 's_down,sentinel' : 'sentinel'),
    'last-hello-message': 0,
    'voted-leader': '?',
    'voted-leader-epoch': 0,
  });
}
