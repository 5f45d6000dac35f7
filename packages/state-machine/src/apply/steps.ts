// Names the request or expiry on which apply has thrown, so that a recovery can skip it.
import { BinaryReader, type Command, decodeCommand, UnknownFormatError } from '@lockstep/model';
import type { ApplyStep } from '../contract/step.ts';
import type { StateMachineOptions } from '../contract.ts';
import { LockNoteRow } from '../records/lock-note.ts';
import { Slot } from '../records/slot.ts';
import type { WaiterRow } from '../records/wait-queue.ts';
import { LeaseRow } from '../store/lease-table.ts';
import { CHECK_HASH } from '../system/procedures.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

type Expiring = Slot | LeaseRow | LockNoteRow | WaiterRow;
type Details = Pick<ApplyStep, 'name' | 'tenant' | 'keys'>;

const failedSteps = new WeakMap<Error, ApplyStep>();

/** Undefined unless apply threw the error in a step that a recovery may skip. */
export const failedStepOf = (error: unknown): ApplyStep | undefined =>
  failedSteps.get(error as Error);

/** Remembers the running step. It is described only after an exception, or in a recovery. */
export class Steps {
  readonly #tx: MachineTransaction;
  readonly #skips: StateMachineOptions['skips'];
  #subject: Uint8Array | Expiring | undefined;
  #run = 0;
  #number = 0;

  constructor(tx: MachineTransaction, skips: StateMachineOptions['skips']) {
    this.#tx = tx;
    this.#skips = skips;
  }

  /** Returns false if the step is skipped. Expiries belong to no run. */
  begin(subject: Uint8Array | Expiring, number: number, run = -1): boolean {
    this.#subject = subject;
    this.#number = number;
    this.#run = run;
    const step = this.#skips && this.#describe();
    return step === undefined || !this.#skips!(step);
  }

  end(): void {
    this.#subject = undefined;
  }

  failed(error: unknown): void {
    // Newer software can apply what this one does not know.
    if (!(error instanceof Error) || error instanceof UnknownFormatError) return;
    const step = this.#describe();
    if (step !== undefined) failedSteps.set(error, step);
  }

  #describe(): ApplyStep | undefined {
    const [tx, subject] = [this.#tx, this.#subject];
    if (subject === undefined) return undefined;
    const place = { index: tx.entryIndex, position: `${this.#run} ${this.#number}` };
    if (!(subject instanceof Uint8Array)) {
      return { ...place, kind: 'expiry', session: undefined, ...describeExpiry(tx, subject) };
    }
    const command = tx.registry.knows(subject) ? attempt(() => decodeCommand(subject)) : undefined;
    // A failed hash check means that the member's state is wrong, and not the command.
    if (command === undefined || command.procedure === CHECK_HASH) return undefined;
    const session = command.session?.lease;
    return { ...place, kind: 'request', session, ...describeCommand(tx, command) };
  }
}

/** The command may be malformed, or its decoder may be what throws. */
function attempt<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}

function describeCommand(tx: MachineTransaction, command: Command): Details {
  const procedure = tx.registry.procedure(command.procedure, command.version);
  const own = attempt(() => procedure.describe?.(procedure.decode(new BinaryReader(command.args))));
  const tenant = tx.store.tenants?.directory.holderOf(command.principal)?.name;
  return { name: own?.name ?? procedure.name, tenant, keys: [...new Set(own?.keys)] };
}

function describeExpiry(tx: MachineTransaction, subject: Expiring): Details {
  const tenants = tx.store.tenants?.directory;
  if (subject instanceof LeaseRow) {
    const name = `lease ${BigInt.asUintN(64, subject.id).toString(16)}`;
    const keys = subject.sortedSlots().map(({ key }) => key);
    return { name, tenant: tenants?.byId(subject.tenant)?.name, keys };
  }
  const [what, keyspace, keys] =
    subject instanceof Slot
      ? ['record', subject.generation.table.definition, [subject.key]]
      : subject instanceof LockNoteRow
        ? ['lock', subject.space.definition, [subject.key]]
        : ['waiter', subject.keyspace, subject.keys];
  const owner = tenants?.all().find((one) => one.mayRecord('write', keyspace, keys[0] ?? ''));
  return { name: `a ${what} in ${keyspace.name}`, tenant: owner?.name, keys };
}

/** Takes the place of a skipped expiry. Nothing is deleted, so no lock is released. */
export function removeDeadline(tx: MachineTransaction, subject: Expiring): void {
  if (subject instanceof Slot) {
    const options = { deadline: 0, token: 'keep', touch: false } as const;
    tx.put(subject.generation.table.definition, subject.key, subject.record!.value, options);
  } else if (subject instanceof LeaseRow) tx.attachLease(subject.handle, 0);
  else if (subject instanceof LockNoteRow) {
    tx.setLockNote(subject.space.definition, subject.key, { ...subject.note, wakeAt: 0 });
  } else tx.removeWaiter(subject.id);
}
