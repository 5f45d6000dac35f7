import { createHash } from 'node:crypto';
import { OpCode } from '../src/wire/opcodes.ts';
import type { SocketClient } from './socket-client.ts';

const md5 = (bytes: string | Uint8Array): Buffer => createHash('md5').update(bytes).digest();
const hex = (text: string): string => md5(text).toString('hex');

/** Names and passwords are hashed in Latin-1 if that can write them. */
const encode = (text: string): Buffer =>
  Buffer.from(text, /^[\0-\xff]*$/.test(text) ? 'latin1' : 'utf8');

/** Where a client departs from what the Java client sends. */
export interface SaslManner {
  readonly firstToken?: string;
  readonly uri?: string;
  readonly authzid?: string;
}

/** What a client answers to a DIGEST-MD5 challenge (RFC 2831), and the proof it expects back. */
export function answerChallenge(
  challenge: Uint8Array,
  user: string,
  password: string,
  { uri = 'zookeeper/zk-sasl-md5', authzid }: SaslManner = {},
): { readonly response: Buffer; readonly proof: string } {
  const nonce = /nonce="([^"]+)"/.exec(Buffer.from(challenge).toString())?.[1] ?? '';
  const cnonce = 'c2FsdA==';
  const secret = md5(Buffer.concat([user, ':zk-sasl-md5:', password].map(encode)));
  const session = ['', nonce, cnonce, ...(authzid === undefined ? [] : [authzid])].join(':');
  const a1 = md5(Buffer.concat([secret, Buffer.from(session)])).toString('hex');
  const digest = (a2: string): string =>
    hex([a1, nonce, '00000001', cnonce, 'auth', hex(a2)].join(':'));
  const directives = [
    ...['charset=utf-8', `username="${user}"`, 'realm="zk-sasl-md5"', `nonce="${nonce}"`],
    ...['nc=00000001', `cnonce="${cnonce}"`, `digest-uri="${uri}"`, 'maxbuf=65536'],
    ...[`response=${digest(`AUTHENTICATE:${uri}`)}`, 'qop=auth'],
    ...(authzid === undefined ? [] : [`authzid="${authzid}"`]),
  ];
  return { response: Buffer.from(directives.join(',')), proof: `rspauth=${digest(`:${uri}`)}` };
}

/** The whole exchange: `ok`, `no challenge`, `no proof`, or the error code. */
export async function saslLogin(
  client: SocketClient,
  user: string,
  password: string,
  manner: SaslManner = {},
): Promise<string> {
  const send = async (token: Buffer) =>
    (await client.ask(OpCode.Sasl, (frames) => frames.buffer(token))).reply;
  const first = await send(Buffer.from(manner.firstToken ?? ''));
  if (first.error !== 0) return `error ${first.error}`;
  const challenge = first.body.buffer();
  if (challenge === null) return 'no challenge';
  const { response, proof } = answerChallenge(challenge, user, password, manner);
  const { error, body } = await send(response);
  if (error !== 0) return `error ${error}`;
  return Buffer.from(body.buffer() ?? []).toString() === proof ? 'ok' : 'no proof';
}
