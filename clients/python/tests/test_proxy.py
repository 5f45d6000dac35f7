"""Behind a proxy that passes only HTTP/1.1, the client uses the JSON gateway."""

import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import lockstep

PROXY = """
const [target, kind, file] = process.argv.slice(1);
const pem = file && fs.readFileSync(file);
const create = require(kind).createSecureServer ?? require(kind).createServer;
const server = create({ key: pem, cert: pem, allowHTTP1: true }, (request, response) => {
  const { url, method } = request;
  const fields = Object.entries(request.headers).filter(([name]) => name[0] !== ':');
  const headers = Object.fromEntries(fields);
  const onward = http.request(`http://${target}${url}`, { method, headers }, (reply) =>
    response.destroyed ? reply.destroy() :
    stream.pipeline(reply, response.writeHead(reply.statusCode), () => {}));
  request.pipe(onward).on('error', () => response.writeHead(502).end('Bad Gateway')).flushHeaders();
});
server.listen(0, '127.0.0.1', () => console.log(`127.0.0.1:${server.address().port}`));
"""
CERTIFY = "openssl req -x509 -nodes -newkey ed25519 -subj /CN=proxy -keyout - -addext"


@pytest.fixture(params=["http", "https", "http2"])
def proxy(request, lockstep_server, tmp_path):
    """The arguments of `connect`. Like HAProxy, `http2` takes HTTP/2 and forwards HTTP/1.1."""
    command, tls = ["node", "-e", PROXY, lockstep_server.etcd, request.param], None
    if request.param != "http":
        command.append(pem := tmp_path / "proxy.pem")
        pem.write_bytes(subprocess.check_output([*CERTIFY.split(), "subjectAltName=IP:127.0.0.1"]))
        tls = ssl.create_default_context(cafile=pem)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        yield {"endpoints": process.stdout.readline().strip(), "tls": tls}
        process.kill()


def test_a_lock_is_handed_over_and_lost(proxy, name, lockstep_server, is_free):
    with ThreadPoolExecutor() as pool, lockstep.connect(**proxy) as client:
        with client.lock(name) as first:
            waiter = pool.submit(client.lock(name, ttl=600, owner="second").acquire)
            assert not is_free(name, wait=0.2) and not waiter.done()
        second = waiter.result(20)
        assert second.token > first.token and client.leader(name) == ("second", second.token)
        lockstep_server.expire(name)
        assert second.signal.wait(20)
        second.release()


def test_a_hold_is_renewed_after_an_outage(proxy, name, lockstep_server):
    with lockstep.connect(**proxy) as client, client.lock(name, ttl=600, margin=596) as hold:
        lockstep_server.disconnect()
        lockstep_server.reconnect()
        before = hold.expires_in
        while before >= (before := hold.expires_in):
            assert not hold.signal.wait(0.05)


def test_config_follows_commits(proxy, name):
    large = bytes(range(256)) * 1024
    with lockstep.connect(**proxy) as client, client.lock(name) as hold:
        values = iter(client.config("proxied/", dict))
        assert next(values) == {}
        hold.commit({"proxied/a": large})
        assert next(values) == {"a": large}
        hold.commit(delete=["proxied/a"])
        assert next(values) == {}


def test_a_wrong_secret_is_refused(proxy):
    with pytest.raises(lockstep.RefusedError, match="secret"):
        lockstep.connect(**proxy, secret="lst_" + "0" * 40).get("key")


def test_a_job_is_checked_and_run(proxy, name, client):
    with lockstep.connect(**proxy) as own:
        with pytest.raises(ValueError, match="cron"):
            own.schedule(name, print, cron="60 * * * *", timezone="UTC")
        own.schedule(name, lambda hold, run: own.close(), every=1)
    assert b'"succeeded"' in client.get(f"{name}.job/record")
