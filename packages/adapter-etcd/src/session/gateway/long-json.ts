import type { ServerResponse } from 'node:http';
import { type MessageCodec, type SlicedMessage, wholeMessage } from '../../wire/rpc.ts';
import type { Steps } from '../../wire/steps.ts';
import { toJson } from './json-codec.ts';
import { sendJson, startLines } from './responses.ts';

/** Writes a large response as JSON, one slice in each step, as fast as the client reads it. */
export function* sendLongJson(
  response: ServerResponse,
  type: string,
  codec: MessageCodec<object>,
  message: SlicedMessage,
): Steps<void> {
  if (response.headersSent) return;
  if (!message.isFlat) return sendJson(response, toJson(type, wholeMessage(codec, message)));
  const [head, ...slices] = message.slices;
  startLines(response, 200);
  response.write(JSON.stringify(toJson(type, codec.decode(head!))).slice(0, -1));
  for (const [at, slice] of slices.entries()) {
    const [name, items] = Object.entries(toJson(type, codec.decode(slice)))[0]!;
    const text = `,${at === 0 ? `"${name}":[` : ''}${JSON.stringify(items).slice(1, -1)}`;
    if (response.write(text)) yield;
    else yield (resume) => response.once('drain', resume);
  }
  response.end(slices.length === 0 ? '}' : ']}');
}
