// `lockstep-server/testing`. It is CommonJS so that every test runner can load it.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { request } = require('node:http');
const { join } = require('node:path');
const { text } = require('node:stream/consumers');

const COMMAND = join(__dirname, '../bin/lockstep.js');
const ANSWER_MS_MAX = 60_000;

/** @type {(url: string) => Promise<void>} */
async function post(url) {
  const options = { method: 'POST', agent: false, signal: AbortSignal.timeout(ANSWER_MS_MAX) };
  const [response] = await once(request(url, options).end(), 'response');
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(body.trim());
}

/** @type {typeof import('./index.d.cts').startTestServer} */
async function startTestServer(...args) {
  if (args.length > 0) throw new TypeError('startTestServer takes no options');
  // The server ends when its input closes. In a process group of its own, it can still delete its
  // data after the tests' whole group was killed. The tests' loaders and debugger are not for it.
  const child = spawn(process.execPath, [COMMAND, 'demo', '--test'], {
    detached: true,
    windowsHide: true,
    env: { ...process.env, NODE_OPTIONS: '', NODE_EXTRA_CA_CERTS: undefined },
  });
  const exited = new Promise((resolve) => child.once('exit', resolve));
  let output = '';
  const line = await new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (chunk) => {
        output += chunk;
        const found = /^\{.*\}\n/m.exec(output);
        if (found !== null) resolve(found[0]);
      });
    }
    child.once('error', reject);
    child.once('close', () => reject(new Error(`The test server did not start: ${output}`)));
  });
  // A server that nobody stops must not keep the tests running.
  for (const handle of [child, ...child.stdio]) /** @type {{ unref(): void }} */ (handle).unref();
  const { control, ...addresses } = JSON.parse(line);

  /** @type {(path: string) => Promise<void>} */
  async function send(path) {
    if (child.stdin.destroyed) throw new Error(`The test server has stopped: ${output}`);
    await post(`http://${control}/${path}`);
  }

  async function stop() {
    const timer = setTimeout(() => child.kill('SIGKILL'), ANSWER_MS_MAX);
    child.ref();
    child.stdin.destroy();
    await exited;
    clearTimeout(timer);
  }

  return {
    ...addresses,
    expire: (name) => send(`expire?${new URLSearchParams({ name })}`),
    makeDue: (name) => send(`make-due?${new URLSearchParams({ name })}`),
    disconnect: () => send('disconnect'),
    reconnect: () => send('reconnect'),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

exports.startTestServer = startTestServer;
