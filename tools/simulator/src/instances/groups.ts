// Groups on a few hosts, through the faults.
import type { Task } from '../callers/task.ts';
import { groupInstance } from './group-instance.ts';
import { GroupLedger } from './group-ledger.ts';
import { Hosts } from './hosts.ts';
import { setDrained } from './operator.ts';
import { Process } from './process.ts';
import { countChanges, expectWithin, isCalm, PREFIX, type Stage } from './stage.ts';

/** A warm-up takes up to 90 s, and a few sicknesses with their trial take minutes. */
const SETTLE_MS = 400_000;
const REST_MS = 4000;

/** SharesEven and ControllerRests: all partitions are served in even shares, and that lasts. */
export function expectEven(
  stage: Stage,
  ledgers: readonly GroupLedger[],
  processes: () => readonly Process[],
  withinMs: number,
): void {
  const uneven = (): string | undefined =>
    ledgers.map((ledger) => ledger.unevenAmong(processes())).find(Boolean);
  const changes = countChanges(stage, /\.group\/(plan|standings|to-)/);
  let [count, changedMs] = [0, stage.world.nowMs];
  expectWithin(stage, withinMs, 'SharesEven', uneven);
  expectWithin(stage, withinMs + REST_MS, 'ControllerRests', () => {
    if (changes() > count) [count, changedMs] = [changes(), stage.world.nowMs];
    return stage.world.nowMs < changedMs + REST_MS ? `${count} keys are written` : uneven();
  });
}

export class Groups {
  readonly #stage: Stage;
  readonly #ledgers: GroupLedger[];
  readonly #hosts: Hosts;
  readonly #names: string[];
  readonly #operator: Process;
  readonly #drained: string | undefined;

  constructor(stage: Stage) {
    const stream = stage.world.stream('story');
    const [isMixed, areNamed, mayFail] = [0.3, 0.4, 0.5].map((share) => stream.chance(share));
    const sizes = [stream.pick([5, 12]), stream.pick([1, 2])];
    this.#stage = stage;
    this.#ledgers = sizes.map((size, at) => new GroupLedger(stage, `${PREFIX}g${at}`, size));
    this.#names = ['a', 'b', 'c', 'd'].slice(0, stream.between(2, 4));
    this.#hosts = new Hosts(stage, stream.pick([3000, 6000]), (process, host) => {
      const own = process.stream;
      const failing = mayFail ? own.pick([0, 0, 0.3, 1]) : 0;
      const options = {
        instance: areNamed ? host : undefined,
        isOld: isMixed === true && own.chance(0.5),
        failsAfterMs: () =>
          !isCalm(stage) && own.chance(failing) ? own.between(5, 500) : undefined,
      };
      if (options.isOld) stage.oracle.count('instances of 0.11.0');
      for (const ledger of this.#ledgers) process.run(groupInstance(process, ledger, options));
    });
    for (const host of this.#names) this.#hosts.start(host);
    this.#hosts.trouble(stream.pick([2000, 8000]), ['crash', 'stop', 'freeze']);
    // The libraries of 0.11.0 know no drains, and may be alone.
    this.#drained = !isMixed && stream.chance(0.3) ? 'a' : undefined;
    this.#operator = new Process(stage, 'operator:0', 6000);
    this.#operator.run(this.#operate(stream.chance(0.5)));
  }

  finish(): void {
    const [stage, hosts] = [this.#stage, this.#hosts];
    hosts.restore(() => false);
    const waits = (): string | undefined =>
      this.#operator.life.alive ? 'the operator waits' : undefined;
    expectWithin(stage, 60_000, 'Progress', waits);
    const working = (): Process[] =>
      hosts.running.filter(({ owner }) => !owner.startsWith(`${this.#drained}:`));
    expectEven(stage, this.#ledgers, working, SETTLE_MS);
    hosts.stopAll();
  }

  *#operate(drains: boolean): Task {
    const process = this.#operator;
    const { stream, stage } = process;
    while (drains && !isCalm(stage)) {
      yield* process.sleep(stream.exponential(3000));
      yield* setDrained(process, stream.pick(this.#names), stream.chance(0.5));
      stage.oracle.count('operator: drain');
    }
    for (const host of this.#names) yield* setDrained(process, host, host === this.#drained);
  }
}
