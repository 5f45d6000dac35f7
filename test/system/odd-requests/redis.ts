// Puts each argument of a command's valid forms at a bound, and then goes one step further.
// Each attempt has its own key, so that no later request overwrites what it has stored.
import { commandTable } from '../../../packages/adapter-redis/src/commands/command-table.ts';
import type { CommandSpec } from '../../../packages/adapter-redis/src/state/command.ts';
import { CLOSED, encode, RawClient } from '../../support/redis.ts';
import type { Draw } from './draw.ts';
import { type Form, formsOf, KEY, STEPS } from './redis-forms.ts';
import type { Revisit, Traffic } from './traffic.ts';

/** The commands that run on the replicated state. */
export const REDIS_COMMANDS: readonly CommandSpec[] = [...commandTable.values()]
  .flatMap((spec) => [spec, ...(spec.subcommands?.values() ?? [])])
  .filter(({ run }) => run !== undefined);

type Words = readonly string[];

const SCRIPT = 'return redis.call(unpack(ARGV))';
const LIBRARY = "#!lua name=odd\nredis.register_function('a', function() return 1 end)";
const FLOATS = ['inf', '-inf', 'nan', '-0', '0.5', '1.7976931348623157e308', '5e-324', '1e4932'];
const SIGNS = ['(', '[', '~', '%R~', '&', '>', '+', '+get|'];
const ATTEMPTS_PER_SIZE = 25;

function oddWord(draw: Draw): string {
  if (!draw.oneIn(3)) return `${draw.integer()}`;
  return draw.pick([
    draw.text,
    () => draw.pick(FLOATS),
    () => `${draw.integer()}-${draw.integer()}`,
    () => draw.pick(SIGNS) + draw.pick([draw.text(), draw.integer()]),
  ])();
}

function oddForm(draw: Draw, { step, args }: Form): Form {
  if (args.length === 0) return { step, args };
  if (draw.oneIn(30)) {
    return { step, args: [...args, ...Array.from({ length: draw.count() }, (_, i) => `${i}`)] };
  }
  const numbers = [...args.keys()].filter((at) => /^\d+$/.test(args[at]!));
  const at = numbers.length > 0 && !draw.oneIn(4) ? draw.pick(numbers) : draw.below(args.length);
  const form = { step, args: args.with(at, oddWord(draw)) };
  return draw.oneIn(6) ? oddForm(draw, form) : form;
}

export async function sendRedis(
  { draw, port, size, answered }: Traffic,
  specs: readonly CommandSpec[],
): Promise<Revisit> {
  let client = await RawClient.open(port);
  let keys = 0;
  const left: Words[] = [];

  async function pipeline(commands: readonly Words[]): Promise<string[]> {
    // A request above the limit closes the connection.
    if (client.closed) client = await RawClient.open(port);
    client.write(Buffer.concat(commands.map(encode)));
    return Promise.all(commands.map(() => client.next()));
  }

  async function attempt(
    spec: CommandSpec,
    forms: readonly Form[],
    isOdd: boolean,
  ): Promise<Form[]> {
    const commands: Words[] = [];
    const tried = forms.map((form) => {
      const key = `k${keys++}`;
      const filled = (words: Words): Words => words.map((word) => (word === KEY ? key : word));
      const [step, own] = [filled(form.step), filled([...spec.name.split('|'), ...form.args])];
      // Nothing blocks in a transaction or a script.
      const plain = spec.blocks ? [['MULTI'], own, ['EXEC']] : [own];
      const request = isOdd && draw.oneIn(8) ? [['EVAL', SCRIPT, '0', ...own]] : plain;
      return { form, step, own, request, at: commands.push(step, ...request) - 1 };
    });
    const replies = await pipeline(commands);
    const accepted = tried.filter(({ at, own }) => {
      const isError = /^(\*1\r\n)?-/.test(replies[at]!) || replies[at] === CLOSED;
      answered(spec.name, !isError, isError ? `${replies[at]} for ${own.join(' ')}` : '');
      return !isError;
    });
    if (isOdd) {
      await pipeline(accepted.flatMap(({ step, request }) => [...request, step]));
      left.push(...accepted.map(({ step }) => step));
    }
    return accepted.map(({ form }) => form);
  }

  /** The waiter stays in the state until the member stops. */
  async function block(spec: CommandSpec, { args }: Form): Promise<void> {
    (await RawClient.open(port)).send(...spec.name.split('|'), ...args);
  }

  const dumps = await pipeline(
    STEPS.slice(0, -1).flatMap((step) => [step, ['DUMP', KEY], ['DEL', KEY]]),
  );
  const payloads = dumps
    .filter((_, i) => i % 3 === 1)
    .map((reply) => reply.replace(/^.*\r\n|\r\n$/g, ''));
  // Commands without keys come first, because some of them delete everything.
  for (const spec of specs.toSorted((a, b) => a.keys[0] - b.keys[0])) {
    const samples = ['return 1', LIBRARY, draw.pick(payloads)];
    const forms = await formsOf(spec, draw, samples, (some) => attempt(spec, some, false));
    const odd = (): Form => oddForm(draw, draw.pick(forms));
    for (let i = 0; i < size && forms.length > 0; i++) {
      await attempt(spec, Array.from({ length: ATTEMPTS_PER_SIZE }, odd), true);
      if (spec.blocks) await block(spec, odd());
    }
  }
  return async () => {
    await client.whenClosed();
    while (left.length > 0) await pipeline(left.splice(0, 500));
    client.close();
  };
}
