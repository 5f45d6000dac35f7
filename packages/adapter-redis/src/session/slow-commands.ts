import { type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { ServerContext } from '../local/client-session.ts';
import { excerpts } from '../local/command-log.ts';
import { commandWords } from '../procedures/encoding.ts';
import { hasFlag } from '../state/command.ts';
import type { Call, Sent } from './call.ts';

/** A larger command is not kept whole. */
const KEPT_BYTES_MAX = 1024;
/** An encoded command keeps its buffer of 16 KiB alive, so a longer SLOWLOG gets copies. */
const UNCOPIED_MAX = 128;

const shown = (sent: Sent): readonly ByteString[] =>
  excerpts(sent instanceof Uint8Array ? commandWords(sent) : sent);
// Separate factories, so that each closure retains only its own argument.
const given = (words: readonly ByteString[]) => () => words;
const kept = (command: Uint8Array) => () => shown(command);
const decoded = (command: ByteString) => () => shown(fromByteString(command));

function wordsLater({ sent }: Call, slowMax: number): () => readonly ByteString[] {
  if (!(sent instanceof Uint8Array) || sent.length > KEPT_BYTES_MAX) return given(shown(sent));
  return slowMax <= UNCOPIED_MAX ? kept(sent) : decoded(toByteString(sent));
}

/** Records a command's duration in the statistics, and in SLOWLOG and LATENCY if it was slow. */
export function recordAnswer(
  server: ServerContext,
  client: { readonly address: ByteString; readonly name: ByteString },
  call: Call,
  error: ByteString | undefined,
): void {
  const tookMs = Math.max(0, server.clock.monotonicMs() - call.startedMs);
  server.log.answered(call.spec, tookMs, error);
  // The time in a queue says nothing about the member's speed.
  if (call.wait?.hasQueued) server.meter?.count();
  else server.meter?.observe(tookMs);
  // Time spent blocked does not make a command slow.
  if (hasFlag(call.spec, 'blocking')) return;
  const { log, clock } = server;
  if (tookMs < log.slowMs && tookMs < log.spikeMs) return;
  const wallMs = clock.wallMs();
  if (tookMs >= log.slowMs) {
    const { address, name: clientName } = client;
    const argv = wordsLater(call, log.slowMax);
    log.addSlow({ wallMs, tookMs, argv, address, clientName });
  }
  if (tookMs >= log.spikeMs) log.addSpike(wallMs, tookMs);
}
