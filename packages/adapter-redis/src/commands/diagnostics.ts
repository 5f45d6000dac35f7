import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { ClientSession, LocalCommand, SessionCommand } from '../local/client-session.ts';
import type { CommandFlag, Execution } from '../state/command.ts';
import { sizeOf, valueCodec } from '../state/value.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { clampInteger, parseInteger } from '../wire/integer.ts';
import { OK, type Reply } from '../wire/reply.ts';
import { container, family, keysAt, noKeys, READ, SUBCOMMAND_KEY } from './row.ts';

const SHOWN_DEFAULT = 10;
/** The only event that is measured. */
const EVENT = 'command';
const RECORD_BYTES = 64;
/** Estimated overhead per element of a large collection. */
const ELEMENT_BYTES = 96;

function slowlogGet({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  const count = argv[2] === undefined ? SHOWN_DEFAULT : parseInteger(argv[2]);
  if (argv.length > 3) throw new CommandError(SYNTAX_ERROR);
  if (count === undefined || count < -1) {
    throw new CommandError('ERR count should be greater than or equal to -1');
  }
  const { slow } = server.log;
  const shown = count === -1 ? slow : slow.slice(0, clampInteger(count));
  return shown.map(({ id, wallMs, tookMs, argv: words, address, clientName }) => [
    id,
    Math.floor(wallMs / 1000),
    Math.round(tookMs * 1000),
    words(),
    address,
    clientName,
  ]);
}

function slowlogReset({ server }: ClientSession): Reply {
  server.log.forgetSlow();
  return OK;
}

function latest({ server }: ClientSession): Reply {
  const { spikes } = server.log;
  const last = spikes.at(-1);
  if (last === undefined) return [];
  const worst = Math.max(...spikes.map(({ tookMs }) => tookMs));
  return [[EVENT, Math.floor(last.wallMs / 1000), Math.round(last.tookMs), Math.round(worst)]];
}

function history({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  if (argv[2]!.toLowerCase() !== EVENT) return [];
  return server.log.spikes.map(({ wallMs, tookMs }) => [
    Math.floor(wallMs / 1000),
    Math.round(tookMs),
  ]);
}

/** Returns the number of events that were reset. */
function latencyReset({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  const names = argv.slice(2).map((name) => name.toLowerCase());
  if (server.log.spikes.length === 0 || (names.length > 0 && !names.includes(EVENT))) return 0;
  server.log.spikes = [];
  return 1;
}

/** Cumulative call counts by duration in µs. A container's name selects all its subcommands. */
function histogram({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  const names = new Set(argv.slice(2).map((name) => name.toLowerCase()));
  const items: Reply[] = [];
  for (const [name, { calls, times }] of server.log.counts) {
    if (names.size > 0 && !names.has(name) && !names.has(name.split('|', 1)[0]!)) continue;
    let sum = 0;
    const upTo = times.flatMap((count, i): Reply[] => {
      sum += count;
      return count === 0 ? [] : [2 ** i, sum];
    });
    const micros: Reply = { kind: 'map', items: upTo };
    items.push(name, { kind: 'map', items: ['calls', calls, 'histogram_usec', micros] });
  }
  return { kind: 'map', items };
}

function doctor({ server }: ClientSession): Reply {
  const { spikes, spikeMs } = server.log;
  const worst = spikes.reduce((most, { tookMs }) => Math.max(most, tookMs), 0);
  const seen =
    `Commands that took ${spikeMs} ms or more: in ${spikes.length} of the last seconds, ` +
    `at most ${Math.round(worst)} ms.\n`;
  const advice = Number.isFinite(spikeMs)
    ? `${seen}SLOWLOG GET shows which they were. The time includes the commit: check the disks ` +
      'and the network between the members.\n'
    : 'Latency monitoring is off. Enable it with CONFIG SET latency-monitor-threshold 100.\n';
  return { kind: 'verbatim', format: 'txt', text: advice };
}

/** An estimate, as in Redis: the record's bytes, plus a constant per element if it is large. */
function memoryUsage(execution: Execution, argv: readonly ByteString[]): Reply {
  const samples = argv[4] === undefined ? 0 : parseInteger(argv[4]);
  const known = argv.length === 3 || (argv.length === 5 && argv[3]!.toUpperCase() === 'SAMPLES');
  if (!known || samples === undefined || samples < 0) throw new CommandError(SYNTAX_ERROR);
  const value = execution.get(argv[2]!)?.value;
  if (value === undefined) return null;
  const isLarge = value.kind !== 'string' && value.elements === undefined;
  const elements = isLarge ? sizeOf(value) * ELEMENT_BYTES : 0;
  return RECORD_BYTES + argv[2]!.length + valueCodec.sizeBytes(value) + elements;
}

function monitor(session: ClientSession): Reply {
  session.monitoring = true;
  return OK;
}

const ADMIN: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];

const FOR_ADMINS = { flags: ADMIN, ...noKeys('closed'), categories: ['admin'] } as const;
const { read } = family([], SINCE.redisCommands);

function forAdmins(
  name: string,
  summary: string,
  subcommands: readonly (readonly [
    name: string,
    arity: number,
    summary: string,
    local: LocalCommand,
  ])[],
): SessionCommand {
  const specs = subcommands.map(
    ([subcommand, arity, about, local]): SessionCommand => ({
      name: `${name}|${subcommand}`,
      arity,
      ...FOR_ADMINS,
      summary: about,
      local,
    }),
  );
  return container(name, ['admin'], summary, specs);
}

export const diagnosticsCommands: readonly SessionCommand[] = [
  forAdmins('slowlog', 'Commands that took long at this member.', [
    ['get', -2, 'Shows the newest.', slowlogGet],
    ['len', 2, 'Counts them.', ({ server }) => server.log.slow.length],
    ['reset', 2, 'Forgets them.', slowlogReset],
  ]),
  forAdmins('latency', 'The slowest command of each second, above a threshold.', [
    ['latest', 2, 'Shows the last and the worst.', latest],
    ['history', 3, 'Shows all that are kept.', history],
    ['reset', -2, 'Forgets them.', latencyReset],
    ['histogram', -2, 'Shows how long calls took, by command.', histogram],
    ['doctor', 2, 'Says what to look at.', doctor],
  ]),
  container('memory', [], 'Estimates memory.', [
    read(
      'memory|usage',
      -3,
      READ,
      keysAt(SUBCOMMAND_KEY, 'RO'),
      'Estimates the bytes of a key and its value.',
      memoryUsage,
    ),
  ]),
  {
    name: 'monitor',
    arity: 1,
    ...FOR_ADMINS,
    summary: 'Shows every command that arrives at this member.',
    local: monitor,
    exclusive: true,
  },
];
