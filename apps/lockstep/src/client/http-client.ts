import {
  type Agent,
  type IncomingMessage,
  type RequestOptions,
  request as requestPlain,
} from 'node:http';
import { request as requestSecure } from 'node:https';
import type { ConnectionOptions } from 'node:tls';

export interface HttpQuestion {
  /** Aborts the request, which then rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** Sent as JSON with POST. Without a body the method is GET. */
  readonly body?: object | undefined;
  /** For `https://`. Defaults to the system's CAs and no client certificate. */
  readonly security?: ConnectionOptions | undefined;
  /** Sent as `Authorization: Bearer`. */
  readonly token?: string | undefined;
  /** The whole header, in place of `token`. */
  readonly authorization?: string;
  /** Defaults to a new connection. */
  readonly agent?: Agent;
  /** Defaults to `dns.lookup`. */
  readonly lookup?: RequestOptions['lookup'];
}

export interface HttpAnswer {
  readonly status: number;
  readonly text: string;
}

/** Sends one request on a new connection. Unlike `fetch`, it can present a certificate. */
export async function askHttp(url: string, question: HttpQuestion): Promise<HttpAnswer> {
  const response = await openHttp(url, question);
  try {
    return { status: response.statusCode ?? 0, text: await textOf(response) };
  } catch (error) {
    throw question.signal.aborted ? question.signal.reason : error;
  }
}

export async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of response) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString();
}

/** Like `askHttp`, but returns the response as a stream. */
export function openHttp(url: string, question: HttpQuestion): Promise<IncomingMessage> {
  const { signal, body, security, token, lookup, agent = false } = question;
  const { authorization = token && `Bearer ${token}` } = question;
  const text = body === undefined ? undefined : JSON.stringify(body);
  const options: RequestOptions = {
    signal,
    agent,
    lookup,
    method: text === undefined ? 'GET' : 'POST',
    headers: {
      ...(text !== undefined && { 'content-type': 'application/json' }),
      ...(authorization !== undefined && { authorization }),
    },
  };
  return new Promise((resolve, reject) => {
    const request = url.startsWith('https://')
      ? requestSecure(url, { ...security, ...options })
      : requestPlain(url, options);
    request.on('error', (error) => reject(signal.aborted ? signal.reason : error));
    request.on('response', resolve);
    request.end(text);
  });
}
