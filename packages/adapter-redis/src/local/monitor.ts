import type { ByteString } from '@lockstep/model';
import { type CommandSpec, hasFlag } from '../state/command.ts';
import type { CalledEvent } from '../state/notification.ts';
import type { Request } from '../wire/codec.ts';
import { status } from '../wire/reply.ts';
import type { ClientSession, ServerContext } from './client-session.ts';
import { excerpt } from './command-log.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

/** Per line. Arguments past this limit are truncated as in SLOWLOG. */
const SHOWN_BYTES_MAX = 64 * 1024;

const SHOWN = Array.from({ length: 256 }, (_, code) => {
  const char = String.fromCharCode(code);
  const isPlain = char >= ' ' && char <= '~';
  return Buffer.from(
    ESCAPES[char] ?? (isPlain ? char : `\\x${code.toString(16).padStart(2, '0')}`),
  );
});

function quoted(text: ByteString): ByteString {
  if (!/[^ !#-[\]-~]/.test(text)) return `"${text}"`;
  const shown = Buffer.allocUnsafe(4 * text.length);
  let end = 0;
  for (let i = 0; i < text.length; i++) {
    const bytes = SHOWN[text.charCodeAt(i)]!;
    for (let at = 0; at < bytes.length; at++) shown[end++] = bytes[at]!;
  }
  return `"${shown.toString('latin1', 0, end)}"`;
}

/** Shows a command to monitors on arrival. Skips authentication and admin commands. */
export function showCommand(session: ClientSession, spec: CommandSpec, request: Request): void {
  if (hasFlag(spec, 'no_auth') || hasFlag(spec, 'admin')) return;
  show(session.server, `${session.db} ${session.address}`, request.argv());
}

/** Shows a script's call to monitors. */
export function showCall(server: ServerContext, { db, argv }: CalledEvent): void {
  if (server.monitors.size > 0) show(server, `${db} lua`, argv);
}

function show(
  { clock, monitors }: ServerContext,
  source: string,
  argv: readonly ByteString[],
): void {
  const seconds = (clock.wallMs() / 1000).toFixed(6);
  let bytes = 0;
  const shown = (word: ByteString) => {
    bytes += word.length;
    return quoted(bytes > SHOWN_BYTES_MAX ? excerpt(word) : word);
  };
  const words = argv.map(shown).join(' ');
  const line = status(`${seconds} [${source}] ${words}`);
  for (const monitor of [...monitors]) monitor.deliver(line, true);
}
