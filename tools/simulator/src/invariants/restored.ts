import type { Index, Revision } from '@lockstep/model';
import type { ApplySink, CheckpointSink, StateMachine } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import type { SimNode } from '../node.ts';
import type { Observer } from '../observer.ts';
import type { Life, World } from '../world.ts';
import type { HeldLevel } from './held-level.ts';

/**
 * The invariants of a restored cluster. TokenOnce: a token is either in the backup, or higher than
 * all that earlier clusters issued. RevisionOnce: a member that serves is above all their
 * revisions. StateHash: the members agree.
 */
export class RestoredWatch implements Observer {
  /** The highest revision of this cluster. */
  highest: Revision = 0;
  readonly hashes = new Map<Index, string>();
  heldLevel: HeldLevel | undefined;
  readonly #world: World;
  readonly #saved: Revision;
  readonly #issued: Revision;

  /** `saved`: the revision of the backup. `issued`: the highest revision of any earlier cluster. */
  constructor(world: World, saved: Revision, issued: Revision) {
    this.#world = world;
    this.#saved = saved;
    this.#issued = issued;
  }

  sink(who: string, next?: ApplySink): ApplySink {
    return {
      wanted: (...command) => next?.wanted(...command) ?? false,
      result: (...result) => next?.result(...result),
      renewed: (...renewal) => next?.renewed(...renewal),
      transaction: (transaction) => {
        for (const event of transaction.events) {
          if (event.kind !== 'change' || event.keyspace.unnumbered === true) continue;
          const token = event.record?.token ?? 0;
          if (token <= this.#saved || token > this.#issued) continue;
          // A closed lock has no owner that could get its token.
          if (event.keyspace.lock?.ownerOf(event.record?.value) === '') continue;
          const what = `${who} gives ${event.keyspace.name} ${event.key} the token ${token}`;
          this.#world.fail('TokenOnce', `${what}; tokens up to ${this.#issued} were issued`);
        }
        next?.transaction(transaction);
      },
    };
  }

  checkServing({ id, isUp, replica }: SimNode): void {
    if (!isUp || !replica?.serving || replica.state.revision > this.#issued) return;
    const what = `member ${id} serves at revision ${replica.state.revision}`;
    this.#world.fail('RevisionOnce', `${what}; an earlier cluster reached ${this.#issued}`);
  }

  log(node: SimNode, life: Life, open: OpenLog): OpenLog {
    return this.heldLevel?.log(node.id, life, open) ?? open;
  }

  machine(
    node: SimNode,
    life: Life,
    checkpoint: CheckpointSink,
    make: (checkpoint: CheckpointSink) => StateMachine,
  ): StateMachine {
    const machine = this.heldLevel?.machine(node.id, life, checkpoint, make) ?? make(checkpoint);
    const [begin, next] = [machine.begin.bind(machine), machine.next.bind(machine)];
    machine.begin = (index, term, entry, sink) =>
      begin(index, term, entry, this.sink(`member ${node.id}`, sink));
    machine.next = () => {
      const more = next();
      this.highest = Math.max(this.highest, machine.revision);
      if (!more && life.alive) this.#checkHash(node, machine);
      return more;
    };
    return machine;
  }

  #checkHash({ id }: SimNode, machine: StateMachine): void {
    const [index, hash] = [machine.appliedIndex, machine.stateHash()];
    const known = this.hashes.get(index) ?? hash;
    this.hashes.set(index, known);
    if (known !== hash)
      this.#world.fail('StateHash', `member ${id}: ${hash} at ${index}, was ${known}`);
  }

  opened(): void {}

  wiped(): void {}

  ended(): void {}
}
