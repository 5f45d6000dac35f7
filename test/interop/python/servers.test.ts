// The Python client with servers that its own tests cannot start or look into.
import { Credentials } from '@lockstep/listener';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { useMember, withoutSharedLeases } from '../../../packages/client/test/harness.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { PYTHON, pythonWithClient } from '../../support/python-client.ts';
import { ROOT, run } from '../../support/tarballs.ts';
import { testsWithFile } from '../consul/servers.ts';
import { ETCD, startReference } from '../etcd-targets.ts';

const authority = new TestAuthority();
const { cert: certFile, key: keyFile } = await authority.issue('member', ['127.0.0.1']);
afterAll(() => authority.remove());

function python(program: string, ...args: string[]): Promise<string> {
  const [file, ...words] = pythonWithClient();
  return run(ROOT, file!, ...words, '-c', program, ...args);
}

const TEN_LOCKS = `import sys, lockstep
with lockstep.connect(sys.argv[1], timeout=60) as client:
    for number in range(10):
        with client.lock(f"cheap-{number}", ttl=600):
            pass`;

const COUNT_TO_EIGHT = `import sys, lockstep
from concurrent.futures import ThreadPoolExecutor
def add(_):
    with client.lock("counter") as hold:
        hold.commit({"count/n": str(int(client.get("count/n") or 0) + 1)})
with lockstep.connect(sys.argv[1], timeout=60) as client:
    config = client.config("count/", lambda keys: keys.get("n"))
    list(ThreadPoolExecutor(4).map(add, range(8)))
    print(client.get("count/n") == b"8" and b"8" in config)
    with client.lock("renewed", ttl=60, margin=57) as hold:
        before = hold.expires_in
        while not hold.signal.wait(0.05) and before > (before := hold.expires_in):
            pass
        print(["-" in key for key in client.config("renewed/", list).value])`;

const GEVENT_WITH_TLS = `from gevent import monkey; monkey.patch_all()
import ssl, sys, lockstep
tls = ssl.create_default_context(cafile=sys.argv[2])
try:
    lockstep.connect(sys.argv[1], tls=tls, timeout=2).get("key")
except lockstep.UnreachableError as error:
    print(error)
tls.load_cert_chain(*sys.argv[3:])
with lockstep.connect(sys.argv[1], tls=tls, timeout=60).lock("job"):
    print("held")`;

describe.runIf(testsWithFile(PYTHON))('the Python client', () => {
  const member = useMember();
  const secured = useMember(() => ({
    credentials: new Credentials({ certFile, keyFile, trustedCaFile: authority.ca, log() {} }),
  }));

  it('pays two commits for a free lock, and two for the lease of all locks', async () => {
    const commits = vi.spyOn(member.server.replica, 'submit');
    const renewals = vi.spyOn(member.server.replica, 'renew');
    await python(TEN_LOCKS, member.address);
    expect([commits.mock.calls.length, renewals.mock.calls.length]).toEqual([2 * 10 + 2, 0]);
  });

  describe('with a server that cannot share leases', () => {
    withoutSharedLeases();
    it('shares none', async () => {
      expect(await python(COUNT_TO_EIGHT, member.address)).toBe('True\n[False]\n');
    });
  });

  it.runIf(ETCD)('works with etcd, which has no pipeline', async () => {
    const etcd = await startReference();
    onTestFinished(() => etcd.close());
    expect(await python(COUNT_TO_EIGHT, etcd.endpoints)).toBe('True\n[False]\n');
  });

  it('names a missing client certificate, and presents one under gevent', async () => {
    const { cert, key } = await authority.issue('program');
    const output = await python(GEVENT_WITH_TLS, secured.address, authority.ca, cert, key);
    expect(output).toMatch(/client certificate.*\nheld\n$/);
  });
});
