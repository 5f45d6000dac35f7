import { expect, it } from 'vitest';
import { violationsOf } from './judge.ts';
import { Resource } from './resource.ts';

const ALWAYS = { from: 0, to: Number.POSITIVE_INFINITY };

/** `a:1` is a read by client `a` under token 1, and `a` is its write. */
async function resourceAfter(steps: string): Promise<Resource> {
  const resource = new Resource(async () => {});
  for (const [client, token] of steps.split(' ').map((step) => step.split(':'))) {
    if (token === undefined) await resource.write(client!);
    else await resource.read(client!, Number(token));
  }
  return resource;
}

it('accepts rising tokens, and the rejected write of a paused holder', async () => {
  const resource = await resourceAfter('a:1 a b:2 c:3 c b a:4 a');
  expect(violationsOf(resource, [{ clients: ['b'], ...ALWAYS }])).toEqual([]);
});

it.each([
  ['two holders', 'a:1 b:2 b a', /a was rejected/],
  ['a falling token', 'a:2 a b:1 b', /b got token 1 after 2/],
  ['one token for two clients', 'a:1 a b:1 b', /b got the token 1 of a/],
])('reports %s', async (_, steps, report) => {
  expect(violationsOf(await resourceAfter(steps), []).join('\n')).toMatch(report);
});

it('reports a missing token, and still compares the later ones', async () => {
  const resource = await resourceAfter('a:2 a b:3 b c:1 c');
  Object.assign(resource.turns[1]!, { token: Number('null') });
  const reports = ['b came without a token', 'c got token 1 after 2'];
  expect(violationsOf(resource, [])).toEqual(expect.arrayContaining(reports));
});

it('reports the accepted write of a paused holder that has lost the lock', async () => {
  const resource = await resourceAfter('a:1 b:2 a');
  resource.turns[0]!.isAccepted = true;
  resource.counter++;
  const violations = violationsOf(resource, [{ clients: ['a'], ...ALWAYS }]);
  expect(violations).toContain('a wrote under token 1 after b came with 2');
});
