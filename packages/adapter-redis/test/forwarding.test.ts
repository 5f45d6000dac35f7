import { BinaryReader, BinaryWriter, UnknownFormatError, utf8Bytes } from '@lockstep/model';
import { expect, it, onTestFinished, vi } from 'vitest';
import { forwardingCopy, forwardingStep } from '../src/procedures/forwarding.ts';
import { accessKeyspace, forwardingKeyspace } from '../src/state/forwarding.ts';
import { scriptKeyspace } from '../src/state/keyspaces.ts';
import { sha1 } from '../src/wire/sha1.ts';
import { openServer } from './open-server.ts';

const json = (value: unknown): number[] => [
  ...new BinaryWriter(64).bytes(utf8Bytes(JSON.stringify(value))).take(),
];

it('refuses steps and records of forwarding that it does not understand', () => {
  type Decoder = { decode(reader: BinaryReader): unknown };
  const cases: [Decoder, known: number[], ...unknown: number[][]][] = [
    [forwardingStep, json({ kind: 'claim', attempt: 1 }), json({ kind: 'pause' }), json(null)],
    [forwardingCopy, [1, 0, 0], [1, 16, 0]],
    [forwardingKeyspace.codec, json({ phase: 'switched' }), json({ phase: 'paused' })],
    [accessKeyspace.codec, json({ secrets: {}, fenced: [] })],
  ];
  for (const [decoder, known, ...unknown] of cases) {
    const decode = (bytes: number[]) => decoder.decode(new BinaryReader(Uint8Array.from(bytes)));
    decode(known);
    for (const bytes of [[...known, 0], ...unknown]) {
      expect.soft(() => decode(bytes)).toThrow(UnknownFormatError);
    }
  }
});

it('does not fill the log with the scripts of a client that makes a new one for each call', async () => {
  const { replica, forwarder, close } = await openServer({ forwards: true });
  onTestFinished(close);
  const submit = vi.spyOn(replica, 'submit');
  for (let at = 0; at < 2000; at++) forwarder!.keepScript(`return ${at}`, false);
  expect(submit.mock.calls.length).toBeLessThanOrEqual(256);
  const isStored = (): boolean => {
    forwarder!.keepScript('return 1999', false);
    return replica.state.get(scriptKeyspace, sha1('return 1999')) !== undefined;
  };
  await expect.poll(isStored, { timeout: 60_000, interval: 10 }).toBe(true);
});
