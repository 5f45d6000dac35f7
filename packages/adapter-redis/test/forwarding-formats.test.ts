import { BinaryReader, BinaryWriter, UnknownFormatError, utf8Bytes } from '@lockstep/model';
import { expect, it } from 'vitest';
import { forwardingCopy, forwardingStep } from '../src/procedures/forwarding.ts';
import { accessKeyspace, forwardingKeyspace } from '../src/state/forwarding.ts';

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
