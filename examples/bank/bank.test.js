const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { startTestServer } = require('lockstep-server/testing');
const { openBank } = require('./bank.js');

const test = globalThis.test ?? require('node:test');

test('the lock is lost mid-transfer', async () => {
  const server = await startTestServer();
  const bank = await openBank(server.etcd);
  const pay = (amount, meanwhile) =>
    bank.transfer({ id: randomUUID(), from: 1, to: 2, amount }, meanwhile);
  try {
    const [one, two] = [await bank.balance(1), await bank.balance(2)];
    const overtaken = pay(30, async () => {
      await server.expire('account:1');
      await pay(5);
    });
    await assert.rejects(overtaken, { code: /LOCK_LOST|STALE_TOKEN/ });
    assert.deepEqual([await bank.balance(1), await bank.balance(2)], [one - 5, two + 5]);
  } finally {
    await bank.close();
    await server.stop();
  }
});
