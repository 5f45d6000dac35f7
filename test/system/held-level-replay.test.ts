// At a held level, the last release must read all that this build writes, and apply it alike. The
// simulator's clients and faults produce the entries, frames and checkpoints.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { EntryKind, encodeEntry, type LogEntry, type Network } from '@lockstep/model';
import {
  createStateMachine,
  type Extension,
  encodeHello,
  encodeRaiseFeatureLevel,
  encodeRestored,
  FEATURE_LEVEL,
  type StateMachine,
} from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { runSeed } from '../../tools/simulator/src/index.ts';
import { bootstrapOf, EXTENSIONS } from '../../tools/simulator/src/node.ts';
import {
  type Settings,
  withBridge,
  withConsul,
  withTenants,
  withUpgrade,
} from '../../tools/simulator/src/settings.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { isLong } from '../support/rounds.ts';

const { main } = previousBuild();
const HELD = RELEASES.at(-1)!.featureLevel;
const SEEDS = isLong ? 40 : 1;
const IGNORED = { wanted: () => false, transaction() {}, result() {}, renewed() {} };

const load = (name: string) =>
  import(pathToFileURL(join(main!, `../../../../packages/${name}/dist/index.js`)).href);

const NAMES = ['etcd', 'zookeeper', 'redis', 'consul'];
const isHoldable = main !== undefined && HELD < FEATURE_LEVEL;

const releasedExtensions = (): Promise<Extension[]> =>
  Promise.all(NAMES.map(async (name) => (await load(`adapter-${name}`))[`${name}Extension`]));

it.runIf(isHoldable)('whatever the last release does not know needs a higher level', async () => {
  const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: 'n1:2380' }];
  const base = { image: { set() {} }, bootstrap: { clusterId: 1n, members, options: {} } };
  const extensions = await releasedExtensions();
  const old: StateMachine = (await load('state-machine')).createStateMachine({
    ...base,
    extensions,
  });
  const machine = createStateMachine({ ...base, extensions: EXTENSIONS });
  const ungated: string[] = [];
  for (let id = 0; id < 0x1000; id++) {
    for (let version = 0; version < 8; version++) {
      const head = Uint8Array.of(id & 255, id >> 8, version, 0);
      const isNew = machine.knows(head) && !old.knows(head);
      if (isNew && machine.levelWanted(head) <= HELD) ungated.push(`procedure ${id}.${version}`);
    }
  }
  const options = new Set(old.options().map(({ option }) => option.name));
  for (const { name, since = 0 } of machine.options().map(({ option }) => option)) {
    if (!options.has(name) && since <= HELD) ungated.push(`option ${name}`);
  }
  expect(ungated).toEqual([]);

  // A restore is not in the log, but a restored cluster can be held and rolled back too.
  const restored = encodeRestored({ clusterId: 2n, members: [{ ...members[0]!, id: 2 }] });
  const self = { member: 1, incarnation: 1, name: '', version: '', dataDirectory: 'd' };
  const hello = encodeHello({
    ...self,
    addresses: {},
    featureLevel: FEATURE_LEVEL,
    heldLevel: HELD,
  });
  const commands = [hello, encodeRaiseFeatureLevel(HELD), restored];
  const runs = [{ origin: 0, incarnation: 0, first: 0, commands }];
  for (const each of [old, machine]) {
    each.begin(1, 1, { kind: EntryKind.Commands, time: 0, wall: 0, renewals: [], runs }, IGNORED);
    while (each.next());
  }
  expect([machine.featureLevel, machine.clusterId]).toEqual([HELD, 2n]);
  expect(machine.stateHash()).toBe(old.stateHash());
});

it.runIf(isHoldable)(
  'the last release reads and applies what a held cluster writes',
  async () => {
    const [released, model, transport] = await Promise.all(
      ['state-machine', 'model', 'transport'].map(load),
    );
    const extensions = await releasedExtensions();
    let compared = 0;
    for (let seed = 1; seed <= SEEDS || (compared < 300 && seed < 20); seed++) {
      let settings: Settings;
      const adjust = (drawn: Settings): Settings => {
        const all = withUpgrade(withTenants(withConsul(withBridge(drawn))));
        settings = {
          ...all,
          scriptClients: 1,
          faultsMs: isLong ? drawn.faultsMs : 4000,
        };
        return settings;
      };
      const differences: string[] = [];
      let isHeld = true;
      const noting = (what: string, run: () => void): void => {
        try {
          if (isHeld) run();
        } catch (error) {
          differences.push(`${what}: ${error}`);
        }
      };

      /** The old machine loads every checkpoint and snapshot that `machine` loads, and follows it. */
      function shadowed(machine: StateMachine): StateMachine {
        const bootstrap = bootstrapOf(settings);
        const old = released.createStateMachine({ extensions, image: { set() {} }, bootstrap });
        const { load, loaded, begin, next } = machine;
        const rows: [Uint8Array, Uint8Array][] = [];
        let applying: [index: number, term: number, entry: LogEntry];
        machine.load = (key, value) => {
          load.call(machine, key, value);
          rows.push([key.slice(), value.slice()]);
        };
        machine.loaded = () => {
          loaded.call(machine);
          noting('checkpoint', () => {
            for (const row of rows) old.load(...row);
            old.loaded();
          });
        };
        machine.begin = (index, term, entry, sink) => {
          applying = [index, term, entry];
          begin.call(machine, index, term, entry, sink);
        };
        machine.next = () => {
          if (next.call(machine)) return true;
          const [index, term, entry] = applying;
          isHeld &&= machine.featureLevel <= HELD;
          noting(`entry ${index}`, () => {
            old.begin(index, term, model.decodeEntry(encodeEntry(entry)), IGNORED);
            while (old.next());
            expect(old.stateHash()).toBe(machine.stateHash());
            if (machine.featureLevel === HELD) compared++;
          });
          return false;
        };
        return machine;
      }

      function tapped(network: Network): Network {
        const send = network.send.bind(network);
        network.send = (to, frame, channel) => {
          noting('frame', () => transport.decodeFrame(frame));
          return send(to, frame, channel);
        };
        return network;
      }

      const defects = { machine: shadowed, network: tapped };
      const { violation } = runSeed({ scenario: 'undeferred', seed, adjust, defects });
      expect([violation, differences[0]], `seed ${seed}`).toEqual([undefined, undefined]);
    }
    expect(compared).toBeGreaterThanOrEqual(300);
  },
  isLong ? 3_600_000 : 240_000,
);
