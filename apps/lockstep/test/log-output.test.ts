import { expect, it } from 'vitest';
import { LogOutput } from '../src/member/log-output.ts';

it('keeps whole lines in order through a full output, and counts those it drops', async () => {
  let room = 3;
  let text = '';
  const output = new LogOutput((bytes) => {
    if (room === 0) throw new Error('EAGAIN');
    const taken = Math.min(room, bytes.length);
    room -= taken;
    text += Buffer.from(bytes.subarray(0, taken));
    return taken;
  });
  const dropped = new Promise<number>((resolve) => {
    output.onDropped = resolve;
  });
  const lines = Array.from({ length: 3000 }, (_, i) => `${String(i).padEnd(1000, '.')}\n`);
  for (const line of lines) output.write(line);
  room = Number.POSITIVE_INFINITY;
  const count = await dropped;
  expect(count).toBeGreaterThan(1900);
  expect(text).toBe([lines[0], ...lines.slice(1 + count)].join(''));
});
