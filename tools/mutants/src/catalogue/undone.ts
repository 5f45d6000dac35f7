import type { Mutant } from '../mutant.ts';

const SYSTEM = 'packages/state-machine/src/system';

const LASTING = { killedBy: ['UndoneIsReported'] };

export const UNDONE: readonly Mutant[] = [
  {
    name: 'undone-session-resumes',
    title: 'a ZooKeeper session resumes although a restore undid what it saw',
    ...LASTING,
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/session/handshake.ts',
        find: 'hasSeenUndone(server.state, request)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'undone-watch-resumes',
    title: 'an etcd watch resumes after a revision that a recovery lost',
    ...LASTING,
    edits: [
      {
        file: 'packages/adapter-etcd/src/services/watch.ts',
        find: 'startRevision >= continuesAt',
        replace: 'true',
      },
    ],
  },
  {
    name: 'inherited-lease-renewed',
    title: 'an etcd lease is renewed although a restore undid its lock',
    ...LASTING,
    edits: [
      {
        file: 'packages/adapter-etcd/src/services/lease.ts',
        find: 'isInherited(replica.state, lease.handle)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'inherited-session-renewed',
    title: 'a Consul session is renewed although a restore undid its lock',
    ...LASTING,
    edits: [
      {
        file: 'packages/adapter-consul/src/session/sessions.ts',
        find: 'mustRunOut(replica.state, id)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'restore-forgets-earlier-restore',
    title: 'a second restore forgets what the first one undid',
    ...LASTING,
    edits: [{ file: `${SYSTEM}/undone.ts`, find: '...earlierBounds(tx), kept]', replace: 'kept]' }],
  },
  {
    name: 'recovery-trusts-uncommitted',
    title: "a recovery assumes that the majority committed the survivor's last entries",
    ...LASTING,
    edits: [
      {
        file: `${SYSTEM}/force-new-cluster.ts`,
        find: 'committed || tx.revision',
        replace: 'tx.revision',
      },
    ],
  },
];
