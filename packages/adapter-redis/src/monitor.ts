import type { ByteString } from '@lockstep/model';
import type { Request } from './codec.ts';
import { type CommandSpec, hasFlag } from './command.ts';
import type { Door, DoorSession } from './door-session.ts';
import type { CalledEvent } from './notification.ts';
import { status } from './reply.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

function quoted(text: ByteString): ByteString {
  const shown = text.replace(/[^ !#-[\]-~]/g, (char) => {
    return ESCAPES[char] ?? `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`;
  });
  return `"${shown}"`;
}

/** MONITOR: shows a command to all who watch, as it arrives; never passwords or operators' own. */
export function showCommand(session: DoorSession, spec: CommandSpec, request: Request): void {
  if (hasFlag(spec, 'no_auth') || hasFlag(spec, 'admin')) return;
  show(session.door, `${session.db} ${session.address}`, request.argv());
}

/** The same for what a script has called. */
export function showCall(door: Door, { db, argv }: CalledEvent): void {
  if (door.monitors.size > 0) show(door, `${db} lua`, argv);
}

function show({ clock, monitors }: Door, source: string, argv: readonly ByteString[]): void {
  const seconds = (clock.wallMs() / 1000).toFixed(6);
  const words = argv.map(quoted).join(' ');
  const line = status(`${seconds} [${source}] ${words}`);
  for (const monitor of [...monitors]) monitor.deliver(line, true);
}
