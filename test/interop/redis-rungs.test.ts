import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { interopAddresses } from '../support/interop-cluster.ts';
import { testsWith } from '../support/tools.ts';

/** The rungs to a fencing token, from no change at all to one word, as somebody tries them. */

const ports = (await interopAddresses('redis')).map((address) => address.split(':').at(-1)!);

/** One redis-cli; each command is shown above its answer. */
function type(port: string, ...commands: string[]): string {
  const input = commands.flatMap((command) => [`ECHO "> ${command}"`, command]).join('\n');
  const options = ['-3', '--no-raw', '--show-pushes', 'yes', '-p', port];
  const output = execFileSync('redis-cli', options, { input, encoding: 'utf8' });
  return output.replace(/^"(> .*)"$/gm, '$1').trim();
}

describe.runIf(testsWith('redis-cli')).each([1, 2, 3])('redis-cli at member %i', (member) => {
  const port = ports[(member - 1) % ports.length]!;

  it('gets a fencing token on every rung, and stale writes are refused', () => {
    const first = type(
      port,
      'DEL rungs:lock rungs:data',
      'SET rungs:lock me NX PX 60000',
      'CONFIG SET fence-key-suffix :fence',
      'GET rungs:lock:fence',
      'FENCE rungs:lock me',
      'FENCE rungs:lock you',
      'SET rungs:lock me XX PX 60000 FENCE',
      'SET rungs:lock you NX PX 60000 FENCE',
      "CONFIG SET fence-key-suffix ''",
    );
    const [, old = ''] = /^"(\d+)"$/m.exec(first) ?? [];
    expect(first.replace(/^> DEL .*\n.*\n/, '')).toBe(`\
> SET rungs:lock me NX PX 60000
OK
> CONFIG SET fence-key-suffix :fence
OK
> GET rungs:lock:fence
"${old}"
> FENCE rungs:lock me
(integer) ${old}
> FENCE rungs:lock you
(nil)
> SET rungs:lock me XX PX 60000 FENCE
(integer) ${old}
> SET rungs:lock you NX PX 60000 FENCE
(nil)
> CONFIG SET fence-key-suffix ''
OK`);

    const second = type(
      port,
      'CLIENT FENCING ON',
      'DEL rungs:lock',
      'SET rungs:lock she NX PX 60000',
    );
    const [, token = ''] = /^3\) \(integer\) (\d+)$/m.exec(second) ?? [];
    expect(Number(token)).toBeGreaterThan(Number(old));
    expect(second).toBe(`\
> CLIENT FENCING ON
OK
> DEL rungs:lock
(integer) 1
> SET rungs:lock she NX PX 60000
1) "fence"
2) "rungs:lock"
3) (integer) ${token}
4) (integer) 60000
OK`);

    const third = type(
      port,
      `GUARD rungs:lock ${token} SET rungs:data fresh`,
      `GUARD rungs:lock ${old} SET rungs:data stale`,
      'GET rungs:data',
    );
    expect(third).toBe(`\
> GUARD rungs:lock ${token} SET rungs:data fresh
OK
> GUARD rungs:lock ${old} SET rungs:data stale
(error) FENCED Stale token ${old} for 'rungs:lock', current is ${token}
> GET rungs:data
"fresh"`);
  });
});
