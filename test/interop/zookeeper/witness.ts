import { expect } from 'vitest';
import { checkEphemerals, checkLeases, tell } from '../../../tools/checker/src/index.ts';
import { Cluster } from '../../support/cluster.ts';
import { ALL_WORDS } from './all-words.ts';
import { SessionHistory } from './session-history.ts';
import { WireTap } from './wire-tap.ts';
import { WireTranscript } from './wire-transcript.ts';

/** Sees all that clients and the ZooKeeper ports of a cluster say to each other. */
export class Witness {
  readonly transcript = new WireTranscript();
  readonly #history = new SessionHistory();
  #taps: WireTap[] = [];

  /** Three members behind a tap each. They publish its address, since Curator goes by that. */
  async startCluster(): Promise<Cluster> {
    const open = () => WireTap.open(this.#history, this.transcript);
    this.#taps = await Promise.all([open(), open(), open()]);
    const tapOf = (name: string) => this.#taps[Number(name.slice(1)) - 1]!;
    const cluster = await Cluster.start(3, ALL_WORDS, {
      env: (name) => ({ LOCKSTEP_ADVERTISE_ZOOKEEPER: tapOf(name).address }),
    });
    for (const { name, ports } of cluster.members) tapOf(name).target = ports.zookeeper;
    this.#history.members = () =>
      cluster.members
        .filter(({ running }) => running)
        .map(({ ports }) => `127.0.0.1:${ports.zookeeper}`);
    return cluster;
  }

  /** For clients, in the order of the members. */
  get addresses(): string[] {
    return this.#taps.map(({ address }) => address);
  }

  /** Has the checker judge the sessions and ephemeral nodes since the last time. */
  async judge(client: string): Promise<void> {
    const history = await this.#history.finish();
    const verdicts = [checkLeases(history), checkEphemerals(history)];
    const count = (name: string) => history.filter(({ op }) => op === name).length;
    const found = history.filter((one) => one.op === 'read' && one.result !== null).length;
    const seen = `${count('grant')} sessions, ${count('write')} ephemeral nodes`;
    const looks = `${found} times found, ${count('read') - found} times not`;
    console.log([`${client}, ${seen}, ${looks}`, ...verdicts.flatMap(tell)].join('\n  '));
    expect(verdicts.flatMap(({ violations }) => violations)).toEqual([]);
    expect(found).toBeGreaterThan(0);
  }

  close(): void {
    for (const tap of this.#taps) tap.close();
  }
}
