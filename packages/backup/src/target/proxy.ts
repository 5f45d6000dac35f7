// HTTPS_PROXY and NO_PROXY, which neither the S3 client nor Node.js 20 reads.
import { request as requestPlain } from 'node:http';
import { Agent, type RequestOptions, request as requestSecure } from 'node:https';
import { BlockList, isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, connect } from 'node:tls';
import { urlToHttpOptions } from 'node:url';

/** Undefined if no proxy is set. */
export function proxyAgent(env: NodeJS.ProcessEnv, timeoutMs: number): Agent | undefined {
  const proxy = (env.https_proxy || env.HTTPS_PROXY)?.trim();
  if (!proxy) return undefined;
  const exempt = (env.no_proxy || env.NO_PROXY || '').toLowerCase().match(/[^\s,]+/g) ?? [];
  const createConnection = (
    options: RequestOptions & ConnectionOptions,
    done: (error: Error | null, socket?: Duplex) => void,
  ): Duplex | undefined => {
    const host = options.host!;
    const address = `${isIP(host) === 6 ? `[${host}]` : host}:${options.port}`;
    if (exempt.some((entry) => covers(entry, host, address))) return connect(options);
    tunnel(proxy, address, timeoutMs)
      .then((socket) => connect({ ...options, socket }))
      .then(
        (socket) => done(null, socket),
        ({ message, code }) =>
          done(new Error(`the proxy in HTTPS_PROXY failed: ${message || code}`)),
      );
  };
  return Object.assign(new Agent({ keepAlive: true }), { createConnection });
}

/** An entry is `*`, a range of addresses, or a host with its subdomains and an optional port. */
function covers(entry: string, host: string, address: string): boolean {
  const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
  const family = isIP(network);
  if (family === 0) {
    const suffix = entry.replace(/^\*?\.?/, '.');
    return entry === '*' || [host, address].some((name) => `.${name}`.endsWith(suffix));
  }
  const [range, type] = [new BlockList(), family === 4 ? 'ipv4' : 'ipv6'] as const;
  range.addSubnet(network, Math.min(Number(bits), family === 4 ? 32 : 128), type);
  return range.check(host, type);
}

/** Its errors do not repeat `proxy`, which may hold a password. */
function tunnel(proxy: string, address: string, timeout: number): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const url = proxy.includes('://') ? proxy : `http://${proxy}`;
    if (!/^https?:/i.test(url) || !URL.canParse(url)) {
      throw new Error('its address must be http://HOST:PORT or https://HOST:PORT');
    }
    const { protocol, hostname, port, auth } = urlToHttpOptions(new URL(url));
    const login = auth && {
      'proxy-authorization': `Basic ${Buffer.from(auth).toString('base64')}`,
    };
    const request = (protocol === 'https:' ? requestSecure : requestPlain)({
      hostname,
      port,
      // Otherwise the proxy's certificate is checked against the Host header.
      servername: isIP(hostname!) ? '' : hostname!,
      method: 'CONNECT',
      path: address,
      headers: { host: address, ...login },
      agent: false,
      timeout,
    });
    request.on('timeout', () => request.destroy(new Error('it does not answer')));
    request.on('connect', ({ statusCode }, socket) => {
      if (statusCode === 200) return resolve(socket.setTimeout(0));
      socket.destroy();
      reject(new Error(`it answered HTTP ${statusCode} for ${address}`));
    });
    request.on('error', reject).end();
  });
}
