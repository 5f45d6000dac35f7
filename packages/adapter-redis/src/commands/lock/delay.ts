import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Execution } from '../../state/command.ts';
import {
  DELAY_MS_MAX,
  isPrefix,
  lockDelay,
  parseDelays,
  showDelays,
} from '../../state/lock-delay.ts';
import { audit } from '../../state/notification.ts';
import { writing } from '../../values/access.ts';
import { CommandError, SYNTAX_ERROR } from '../../wire/errors.ts';
import { clampInteger, requireInteger } from '../../wire/integer.ts';
import { OK, type Reply } from '../../wire/reply.ts';

const NOT_AN_ADMINISTRATOR = 'NOPERM LOCK DELAY affects the whole cluster; authenticate first';

function parseDelay(text: ByteString): number {
  const ms = clampInteger(requireInteger(text));
  if (ms >= 0 && ms <= DELAY_MS_MAX) return ms;
  throw new CommandError(`ERR a lock may stay closed for 0 to ${DELAY_MS_MAX} ms`);
}

/** LOCK DELAY prefix ms. A delay of 0 removes the rule. */
export function setDelay(execution: Execution, argv: readonly ByteString[]): Reply {
  if (execution.client?.mayAdminister === false) throw new CommandError(NOT_AN_ADMINISTRATOR);
  const prefix = argv[2]!;
  const delayMs = parseDelay(argv[3]!);
  if (!isPrefix(prefix)) throw new CommandError('ERR a prefix has neither spaces nor line ends');
  if (prefix.endsWith('*')) throw new CommandError('ERR a prefix is written without *');
  const delays = new Map(parseDelays(execution.reader.option(lockDelay)));
  if (delayMs === 0) delays.delete(prefix);
  else delays.set(prefix, delayMs);
  const text = showDelays(delays);
  execution.spend(4 * text.length);
  if (parseDelays(text) === undefined) throw new CommandError('ERR there are too many prefixes');
  writing(execution).setOption(lockDelay, text);
  audit(writing(execution), 'set option', `${lockDelay.name}=${text}`);
  return OK;
}

/** Parses the option of LOCK FORCE key [DELAY ms]. */
export function forcedDelay({ reader }: Execution, argv: readonly ByteString[]): number {
  if (argv.length === 3) return 0;
  if (reader.featureLevel < SINCE.lockDelay) {
    throw new CommandError('ERR LOCK FORCE with DELAY is not supported yet');
  }
  if (argv.length !== 5 || argv[3]!.toUpperCase() !== 'DELAY') throw new CommandError(SYNTAX_ERROR);
  return parseDelay(argv[4]!);
}
