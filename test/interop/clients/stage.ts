// What the files of shared scenarios have in common.
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest';
import { LONG, type useMember } from '../../../packages/client/test/harness.ts';
import { type Connect, Program } from './programs.ts';

/** One program for a suite. Each test gets a new name, which its clients use for their locks. */
export function useStage(
  command: readonly string[],
  member: ReturnType<typeof useMember>,
  onName: (name: string) => unknown,
) {
  let program: Program;
  let name: string;
  beforeAll(() => {
    program = new Program(command);
  });
  beforeEach(() => {
    name = randomUUID();
    onName(name);
  });
  afterEach(() => program.cleanUp());
  afterAll(async () => expect(await program.stop()).toBe(''));
  return {
    connect: (options: Partial<Connect> = {}, outcome = 'ok') =>
      program.connect(name, { endpoints: member.address, ...options }, outcome),
    queued: (length: number, lock = name) =>
      expect.poll(() => member.queue(lock)).toHaveLength(length),
    remove: async (at: number, lock = name) => member.delete((await member.queue(lock))[at]!.key),
    /** A hold of another client. */
    other: async (lock = name) => (await member.connect()).lock(lock, LONG),
    telemetry: () => program.telemetry(),
  };
}
