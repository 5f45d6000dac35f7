// Finds out whether Lockstep would accept a command, without running it.

import type { ByteString } from '@lockstep/model';
import {
  BudgetExceeded,
  type StateReader,
  TRANSACTION_STEPS_OPTION,
  type Transaction,
} from '@lockstep/state-machine';
import { MEMBER } from '../../acl/user-table.ts';
import { commandTable, resolveCommand } from '../../commands/command-table.ts';
import { CommandExecution } from '../../procedures/execution.ts';
import { isErrorReply } from '../../session/command-checks.ts';
import { hasFlag } from '../../state/command.ts';
import { requestLimits } from '../../state/request-limits.ts';
import { isError } from '../../wire/reply.ts';
import type { Words } from './mirror.ts';

export const OPTION = /^[a-z][a-z_-]{1,39}$/i;
const SEARCHED_WORDS_MAX = 32;
const WOULD_WRITE = new Error('the command would write');
/** The trial sees empty databases, so these errors say nothing about the arguments. */
const ABOUT_DATA = /no such key|not found|index out of range/i;
const SCRIPT_CALL = /\b(?:redis|server)\.p?call\s{0,9}\(\s{0,99}['"]([\w.-]{1,40})['"]\s{0,9}[,)]/g;

const ignore = (): void => {};
const NO_BRIDGE = { isActive: false, isStrict: false, rejectIfStrict: ignore };

/** A command checks its arguments before its first write, which this transaction interrupts. */
function unwritable(reader: StateReader, budgets: number): Transaction {
  const reading = {
    featureLevel: reader.featureLevel,
    outOfSpace: false,
    bridge: NO_BRIDGE,
    extendBudget: ignore,
    get: reader.get.bind(reader),
    option: reader.option.bind(reader),
    stepsLeft: budgets * reader.option(TRANSACTION_STEPS_OPTION),
    spend(steps: number): void {
      reading.stepsLeft -= steps;
      if (reading.stepsLeft < 0) throw new BudgetExceeded('the trial has used its budget');
    },
  };
  const get = (_: Transaction, name: string): unknown => {
    if (name in reading) return reading[name as keyof typeof reading];
    throw WOULD_WRITE;
  };
  return new Proxy({} as Transaction, { get });
}

export function accepts(reader: StateReader, argv: Words): boolean {
  const spec = resolveCommand(argv, reader.featureLevel);
  if (isErrorReply(spec)) return false;
  if (spec.run === undefined) return true;
  const context = { time: 0, wall: Date.now(), db: 0, principal: MEMBER, nested: true };
  const budgets = spec.isOpenEnded ? 1 : requestLimits(reader).budgets;
  const execution = new CommandExecution({ ...context, reader, tx: unwritable(reader, budgets) });
  try {
    const reply = execution.perform(spec, spec.sealed?.(argv) ?? argv);
    return !isError(reply) || !reply.text.startsWith('ERR') || ABOUT_DATA.test(reply.text);
  } catch (error) {
    return error === WOULD_WRITE;
  }
}

/** The command's name, with its subcommand. */
export function titleOf([name = '', next = '']: Words): string {
  const hasSubcommands = commandTable.get(name.toLowerCase())?.subcommands !== undefined;
  return (hasSubcommands ? `${name} ${next}` : name).toUpperCase();
}

/** Names a refused command, and the option without which Lockstep would accept it. */
export function refusedPart(reader: StateReader, argv: Words): string {
  const title = titleOf(argv);
  if (title === 'CONFIG SET') {
    const isRefused = (name: string, at: number): boolean =>
      at > 0 && at % 2 === 0 && !accepts(reader, ['CONFIG', 'SET', name, argv[at + 1] ?? '']);
    return `${title} ${argv.find(isRefused) ?? ''}`;
  }
  for (const width of argv.length > SEARCHED_WORDS_MAX ? [] : [1, 2, 3]) {
    const isCause = (word: string, at: number): boolean =>
      at > 1 && OPTION.test(word) && accepts(reader, argv.toSpliced(at, width));
    const option = argv.findLast(isCause);
    if (option !== undefined) return `${title} with ${option.toUpperCase()}`;
  }
  return `${title} with some arguments`;
}

/** The calls in Lua code that would fail. It sees only names that are written out. */
export function refusedCalls(code: ByteString): string[] {
  const names = new Set([...code.matchAll(SCRIPT_CALL)].map(([, name]) => name!.toLowerCase()));
  const isRefused = (name: string): boolean => {
    const spec = commandTable.get(name);
    const forms = spec === undefined ? [] : [spec, ...(spec.subcommands?.values() ?? [])];
    return !forms.some((form) => form.run !== undefined && !hasFlag(form, 'noscript'));
  };
  return [...names].filter(isRefused).map((name) => `${name.toUpperCase()} in a script`);
}
