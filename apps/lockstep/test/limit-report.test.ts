import { expect, it } from 'vitest';
import { LimitReport } from '../src/member/limit-report.ts';

it('a flood of refusals gives few log lines, and one alarm that ends after five minutes', () => {
  let nowMs = 0;
  const lines: string[] = [];
  const report = new LimitReport({ monotonicMs: () => nowMs }, (line) => lines.push(line));
  report.refused('tenant', 'a client of tenant shop');
  expect([lines.length, report.alarms('n1')]).toEqual([1, []]);

  for (let i = 0; i < 1000; i++) report.refused('open-files', `a client from host ${i}`);
  expect(lines.length).toBe(20);
  nowMs += 240_000;
  report.refused('tls-handshakes', 'a client');
  expect(report.alarms('n1')).toMatchObject([
    { reason: expect.stringMatching(/1000 times at the open-file limit, and once at .* TLS/) },
  ]);
  nowMs += 240_000;
  expect(report.alarms('n1')[0]!.reason).not.toContain('open-file');
  nowMs += 240_000;
  expect(report.alarms('n1')).toEqual([]);
});
