import type { BinaryReader, BinaryWriter, ByteString, Principal } from '@lockstep/model';
import { permissionLost } from '../acl/access.ts';
import { type LocalStepEvent, REDIS_PROTOCOL } from '../state/notification.ts';
import type { Reply } from '../wire/reply.ts';
import { type ExecutionOptions, runCommand } from './execution.ts';
import { loggedExecution } from './tracked-execution.ts';

export interface QueuedCommand {
  readonly db: number;
  readonly argv: readonly ByteString[];
}

/** The position of a connection command in an EXEC, and the identity of the commands after it. */
export interface LocalStep {
  /** Number of data commands before it. */
  readonly after: number;
  readonly principal: Principal;
  readonly tracked: boolean;
}

export function writeLocalSteps(writer: BinaryWriter, steps: readonly LocalStep[]): void {
  writer.varint(steps.length);
  for (const { after, principal, tracked } of steps) {
    writer.varint(after).varint(principal);
    writer.u8(tracked ? 1 : 0);
  }
}

export function readLocalSteps(reader: BinaryReader): LocalStep[] {
  const steps: LocalStep[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    steps.push({ after: reader.varint(), principal: reader.varint(), tracked: reader.u8() === 1 });
  }
  return steps;
}

/** Runs the commands of an EXEC. An error becomes that command's result, and the rest still run. */
export function runQueued(
  first: Omit<ExecutionOptions, 'db'>,
  commands: readonly QueuedCommand[],
  steps: readonly LocalStep[] = [],
): Reply[] {
  const results: Reply[] = [];
  let options = first;
  const runUpTo = (end: number) => {
    let inDatabase: ExecutionOptions | undefined;
    while (results.length < Math.min(end, commands.length)) {
      const { db, argv } = commands[results.length]!;
      if (inDatabase?.db !== db) inDatabase = { ...options, db };
      results.push(runCommand(loggedExecution(inDatabase), argv, permissionLost));
    }
  };
  for (const { after, principal, tracked } of steps) {
    runUpTo(after);
    const { tx, client } = first;
    if (client === undefined) continue;
    const event: LocalStepEvent = { kind: 'turn', connection: client.id, results };
    if (tx?.wanted === true) tx.emit(REDIS_PROTOCOL, event, true);
    options = { ...first, principal, client: { ...client, tracked } };
  }
  runUpTo(commands.length);
  return results;
}
