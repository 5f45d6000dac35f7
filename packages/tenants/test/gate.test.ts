import type { Principal } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import { expect, it } from 'vitest';
import { gateOf, tenantsOf } from '../src/index.ts';
import { addSecret, addTenant, changeTenant, removeTenant, setAuth } from '../src/testing/index.ts';
import { NAMES, openWorld } from './world.ts';

async function openGate() {
  const world = await openWorld();
  const gate = gateOf(world.replica, world.clock);
  function connect(principal?: Principal): Client {
    const client: Client = world.replica.clients!.connect({
      protocol: 'toy',
      host: '10.0.0.1',
      describe: () => ({}),
      close: () => client.end(),
    });
    if (principal !== undefined && !gate.enter(client, principal)) client.end();
    return client;
  }
  /** How long the answer took, and what it was. */
  function logIn(secret: string, name?: string, address = '10.0.0.1') {
    const answers: (Principal | undefined)[] = [];
    gate.logIn({ secret, name, address, protocol: 'toy' }, (principal) => answers.push(principal));
    world.replica.step();
    let ms = 0;
    for (; answers.length === 0; ms += 100) world.clock.advance(100);
    return [ms, answers[0]];
  }
  return { ...world, gate, connect, logIn };
}

it('finds a tenant by its secret, by name and secret, or by a certificate name', async () => {
  const { replica, gate, state } = await openGate();
  const a = await addTenant(replica, 'a', { certificates: ['zahlung-ü'] });
  await addTenant(replica, 'b');
  expect([gate.principalOf(a.secret), gate.principalOf(a.secret, 'a')]).toEqual([
    a.principal,
    a.principal,
  ]);
  expect(gate.principalOf(a.secret, 'b')).toBeUndefined();
  expect(tenantsOf(state).holderOf(gate.principalOfCertificate('zahlung-ü')!)!.name).toBe('a');
  expect(gate.principalOfCertificate('a')).toBeUndefined();
  expect([gate.claims(a.secret), gate.claims('x', 'a'), gate.claims('x', 'c')]).toEqual([
    true,
    true,
    false,
  ]);
  const stored = JSON.stringify(tenantsOf(state).named('a')!.record);
  expect(stored).not.toContain(a.secret.slice(4));
});

it('slows wrong guesses by address, and never a right secret', async () => {
  const { replica, logIn } = await openGate();
  const a = await addTenant(replica, 'a');
  const wrong = `lst_${'0'.repeat(40)}`;
  const delays = Array.from({ length: 7 }, () => logIn(wrong, 'a'));
  expect(delays).toEqual([100, 200, 400, 800, 1600, 3200, 3200].map((ms) => [ms, undefined]));
  expect(logIn(a.secret, 'a')).toEqual([0, a.principal]);
  expect(logIn('short', 'a', '10.0.0.2')).toEqual([100, undefined]);
});

it('closes only the connections that still use a revoked secret', async () => {
  const { replica, gate, connect, state } = await openGate();
  const old = await addTenant(replica, 'a');
  const [fresh, b] = [await addSecret(replica, 'a'), await addTenant(replica, 'b')];
  const [stale, rotated, proxy, other] = [old, old, old, b].map((one) => connect(one.principal));
  gate.enter(rotated!, fresh.principal);
  gate.enter(proxy!, b.principal);
  expect(gate.principalOf(old.secret)).toBe(old.principal);
  const removeCredentials = [tenantsOf(state).named('a')!.record.credentials[0]!.number];
  await changeTenant(replica, { name: 'a', removeCredentials });
  expect([stale, rotated, proxy, other].map((one) => one!.hasEnded)).toEqual([
    true,
    false,
    true,
    false,
  ]);
  expect(gate.principalOf(old.secret)).toBeUndefined();
  await removeTenant(replica, 'a');
  expect([rotated!.hasEnded, other!.hasEnded]).toEqual([true, false]);
});

it('closes the connections of a tenant that loses a prefix, not of one that gains one', async () => {
  const { replica, connect } = await openGate();
  const client = connect((await addTenant(replica, 'a')).principal);
  const prefixes = [{ space: 'toy', prefix: 'shared/', isReadOnly: true }];
  await changeTenant(replica, { name: 'a', addPrefixes: prefixes });
  expect(client.hasEnded).toBe(false);
  await changeTenant(replica, { name: 'a', removePrefixes: prefixes });
  expect(client.hasEnded).toBe(true);
});

it('closes the anonymous connections when authentication is enabled', async () => {
  const { replica, gate, connect } = await openGate();
  const [tenant, user, anonymous] = [
    connect((await addTenant(replica, 'a')).principal),
    connect(),
    connect(),
  ];
  gate.exempt(user);
  expect(gate.anonymousClients()).toEqual([anonymous]);
  await setAuth(replica, true);
  expect([tenant, user, anonymous].map((one) => one.hasEnded)).toEqual([false, false, true]);
  expect(gate.requiresLogin).toBe(true);
});

it('limits the connections and watches of each tenant', async () => {
  const { replica, gate, connect } = await openGate();
  const a = await addTenant(replica, 'a', { connectionsMax: 2, watchesMax: 3 });
  const clients = [1, 2, 3].map(() => connect(a.principal));
  expect(clients.map((one) => one.hasEnded)).toEqual([false, false, true]);
  for (let i = 0; i < 10; i++) if (gate.mayWatch(a.principal)) clients[i % 2]!.watches++;
  expect(clients.map((one) => one.watches)).toEqual([2, 1, 0]);
  clients[0]!.end();
  expect([connect(a.principal).hasEnded, gate.mayWatch(a.principal)]).toEqual([false, true]);
});

it('remembers refused names until the tenant has the prefix', async () => {
  const { replica, gate, state } = await openGate();
  await addTenant(replica, 'a');
  const tenant = tenantsOf(state).named('a')!;
  expect(tenant.refusal(NAMES, 'jobs/1\r\n')).toBe(
    "tenant a does not own 'jobs/1\\r\\n'; an administrator can run: lockstep tenant set a --add-prefix toy=jobs/",
  );
  for (const name of ['jobs/1', 'jobs/2']) gate.noteRefusal(tenant, NAMES, name);
  expect(gate.refusals()).toMatchObject([{ tenant: 'a', prefix: 'jobs/', count: 2 }]);
  await changeTenant(replica, {
    name: 'a',
    addPrefixes: [{ space: 'toy', prefix: 'jobs/', isReadOnly: false }],
  });
  expect(gate.refusals()).toEqual([]);
});

it.each([
  ['a/', 'a0', true],
  ['a/x', 'a/y', true],
  ['a/', 'a0\0', false],
  ['a/', undefined, false],
  ['a', 'a0', false],
  ['', 'a/x', false],
])('the range from %j to %j is within the prefix a/: %s', async (from, to, expected) => {
  const { replica, state } = await openGate();
  await addTenant(replica, 'a');
  expect(tenantsOf(state).named('a')!.mayRange('read', NAMES, from, to)).toBe(expected);
});
