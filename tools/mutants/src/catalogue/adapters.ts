import type { Mutant } from '../mutant.ts';

const INSTALL = 'packages/replica/src/snapshot/snapshot-install.ts';

/** Events, old versions and the adapters' procedures. */
export const ADAPTERS: readonly Mutant[] = [
  {
    name: 'watch-skips-on-install',
    title: 'subscribers are not told that a snapshot skipped events',
    edits: [
      {
        file: INSTALL,
        find: 'host.subscribers.skipped(former.machine.revision, machine.revision);',
        replace: '',
      },
    ],
  },
  {
    name: 'former-value-from-image-only',
    title: 'a former value is read past the batch that is not written yet',
    edits: [
      {
        file: 'packages/replica/src/checkpoint/checkpoint-writer.ts',
        find: 'const newest = this.#gathered.get(key);',
        replace: 'const newest = null;',
      },
    ],
  },
  {
    name: 'insertion-order-visible',
    title: 'what hangs on a lease goes in the order in which it came to memory',
    edits: [
      {
        file: 'packages/state-machine/src/store/lease-table.ts',
        find: '[...this.slots].sort(compareSlots);',
        replace: '[...this.slots];',
      },
    ],
  },
  {
    name: 'ephemeral-outlives-session',
    title: 'an ephemeral node does not hang on its session',
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/state/tree-change.ts',
        find: 'const hangs = created && node.mode === NodeMode.Ephemeral;',
        replace: 'const hangs = created && node.mode === NodeMode.Ephemeral && data === null;',
      },
    ],
  },
  {
    name: 'ping-answered-after-pause',
    scenario: 'lagging-member',
    title: 'a ping after a long silence is answered before its session is renewed',
    killedBy: ['LeaseNeverEarly'],
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/session/output.ts',
        find: 'return askedMs === undefined ||',
        replace: 'return this.#pings > 0 || askedMs === undefined ||',
      },
    ],
  },
  {
    name: 'session-without-margin',
    title: "a ZooKeeper session's lease has no margin for the requests that follow a renewal",
    killedBy: ['LeaseNeverEarly'],
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/session/renewals.ts',
        find: '(ttlMs - session.timeoutMs) * COVERED_PART',
        replace: 'session.timeoutMs / 4',
      },
      {
        file: 'packages/adapter-zookeeper/src/session/renewals.ts',
        find: 'timeoutMs + Math.ceil(Math.min(timeoutMs / 4, tickMs))',
        replace: 'timeoutMs',
      },
    ],
  },
  {
    name: 'watch-fires-twice',
    title: 'a one-shot watch stays when it has fired',
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/local/watches.ts',
        find: 'let group = union(data.takeAll(path), persistent.at(path));',
        replace: 'let group = union(data.at(path), persistent.at(path));',
      },
    ],
  },
  {
    name: 'watch-skips-on-catch-up',
    title: 'a watch that is set again is not told what happened meanwhile',
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/session/watch-restoration.ts',
        find: 'else if (node.mzxid > request.since)',
        replace: 'else if (node.mzxid < 0)',
      },
      {
        file: 'packages/adapter-zookeeper/src/session/watch-restoration.ts',
        find: 'else if (node.pzxid > request.since)',
        replace: 'else if (node.pzxid < 0)',
      },
    ],
  },
  {
    name: 'messages-skipped-on-install',
    scenario: 'snapshots',
    title: 'subscribers stay connected when a snapshot skips messages',
    edits: [
      {
        file: 'packages/adapter-redis/src/session/server.ts',
        find: 'if (session.blocked || lost.has(session)) session.destroy();',
        replace: 'if (session.blocked && lost.has(session)) session.destroy();',
      },
    ],
  },
  {
    name: 'script-time-from-own-clock',
    title: "TIME in a script is the member's own",
    edits: [
      {
        file: 'packages/adapter-redis/src/commands/server.ts',
        find: 'return [String(seconds), String(Math.floor(wall - seconds * 1000) * 1000)];',
        replace: 'return [String(seconds), String(Math.floor(performance.now() * 1000))];',
      },
    ],
  },
  {
    name: 'publish-count-in-script',
    title: 'PUBLISH in a script answers with a count that each member keeps for itself',
    edits: [
      {
        file: 'packages/adapter-redis/src/commands/pubsub.ts',
        find: 'announcedReceivers(execution, event.channel, sharded) : 0;',
        replace: '++publishedHere : 0;',
      },
      {
        file: 'packages/adapter-redis/src/commands/pubsub.ts',
        find: 'const NAME_BYTES_MAX = 4096;',
        replace: 'const NAME_BYTES_MAX = 4096; let publishedHere = 0;',
      },
    ],
  },
  {
    name: 'sequence-number-reused',
    title: 'the number of a sequential node is that of its living siblings',
    scenario: 'cut-off',
    edits: [
      {
        file: 'packages/adapter-zookeeper/src/state/tree-change.ts',
        find: 'sequenceSuffix(parent.creates)',
        replace: 'sequenceSuffix(parent.children)',
      },
    ],
  },
];
