// HTTPS_PROXY and NO_PROXY, which the S3 client does not read. The `proxyEnv` of Node.js's agent
// would ignore a proxy without a scheme, ranges such as 10.0.0.0/8, and a host's subdomains.
import { once } from 'node:events';
import type { ClientRequest } from 'node:http';
import { BlockList, isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect } from 'node:tls';
import { Agent, type AgentConnectOpts } from 'agent-base';
import { HttpsProxyAgent } from 'https-proxy-agent';

type Destination = AgentConnectOpts & { secureEndpoint: true; host: string };

/** Undefined if no proxy is set. */
export function proxyAgent(env: NodeJS.ProcessEnv, timeoutMs: number): Agent | undefined {
  const proxy = (env.https_proxy || env.HTTPS_PROXY)?.trim();
  if (!proxy) return undefined;
  const exempt = (env.no_proxy || env.NO_PROXY || '').toLowerCase().match(/[^\s,]+/g) ?? [];
  class Routing extends Agent {
    override isSecureEndpoint(): boolean {
      return true;
    }

    async connect(request: ClientRequest, to: Destination): Promise<Socket> {
      const address = `${isIP(to.host) === 6 ? `[${to.host}]` : to.host}:${to.port}`;
      if (exempt.some((entry) => covers(entry, to.host, address))) return connect(to);
      const late = new AbortController();
      const timer = setTimeout(() => late.abort(), timeoutMs);
      try {
        const socket = await tunnel(proxy!, request, to, late.signal).catch(
          ({ name, message, code }) => {
            const why = name === 'AbortError' ? 'it does not answer' : message || code;
            throw new Error(`the proxy in HTTPS_PROXY failed for ${address}: ${why}`);
          },
        );
        // Node.js 26 fails a request whose socket has unread input, even if that is its handshake.
        await once(socket, 'secureConnect').catch((error) => {
          if (!late.signal.aborted) throw error;
          throw new Error('the TLS handshake through HTTPS_PROXY gets no answer');
        });
        return socket;
      } finally {
        clearTimeout(timer);
      }
    }
  }
  return new Routing({ keepAlive: true });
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

/** `signal` also ends the socket. Errors do not repeat `proxy`, which may hold a password. */
async function tunnel(
  proxy: string,
  request: ClientRequest,
  to: Destination,
  signal: AbortSignal,
): Promise<Socket> {
  const url = proxy.includes('://') ? proxy : `http://${proxy}`;
  if (!/^https?:/i.test(url) || !URL.canParse(url)) {
    throw new Error('its address must be http://HOST:PORT or https://HOST:PORT');
  }
  let status = 0;
  request.once('proxyConnect', ({ statusCode }) => {
    status = statusCode;
  });
  const socket = await new HttpsProxyAgent(url, { signal })
    // For an IP address, the library would check the certificate against the proxy's name.
    .connect(request, {
      ...to,
      checkServerIdentity: (_, cert) => checkServerIdentity(to.host, cert),
    });
  // The library would pass the proxy's refusal on as the answer of S3.
  if (status !== 200) throw new Error(`it answered HTTP ${status}`);
  return socket;
}
