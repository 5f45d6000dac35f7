// A client's side of SASL's GSSAPI, with MIT's library. It shares no code with the server.
import koffi from 'koffi';
import { OpCode } from '../../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import type { SocketClient } from '../../../support/zookeeper.ts';
import { type Kdc, SERVICE } from './kdc.ts';

const Bytes = koffi.struct({ length: 'size_t', value: 'void *' });
const Pair = koffi.struct({ key: 'str', value: 'str' });
const Store = koffi.struct({ count: 'uint32', elements: koffi.pointer(Pair) });
const [IN, OUT] = [koffi.pointer(Bytes), koffi.out(koffi.pointer(Bytes))];
const [POINTER, HANDLE, NUMBER] = ['void *', koffi.inout('void **'), 'uint32'];
const PARAMETERS = {
  gss_import_name: [IN, POINTER, HANDLE],
  gss_acquire_cred_from: [
    POINTER,
    NUMBER,
    POINTER,
    'int',
    koffi.pointer(Store),
    HANDLE,
    POINTER,
    POINTER,
  ],
  gss_init_sec_context: [
    ...[POINTER, HANDLE, POINTER, POINTER, NUMBER, NUMBER, POINTER, IN],
    ...[POINTER, OUT, POINTER, POINTER],
  ],
  gss_wrap: [POINTER, 'int', NUMBER, IN, POINTER, OUT],
  gss_unwrap: [POINTER, IN, OUT, POINTER, POINTER],
};
const [INITIATE, CONTINUE_NEEDED, MUTUAL, INTEGRITY] = [1, 1, 2, 32];

let library: koffi.IKoffiLib | undefined;
const wrapped = (value: Uint8Array) => ({ length: value.length, value });

/** `undefined` among the arguments stands for the buffer that the call fills, and returns. */
function call(name: keyof typeof PARAMETERS, ...args: unknown[]): Buffer {
  library ??= koffi.load('libgssapi_krb5.so.2');
  const [minor, result] = [[0], { length: 0, value: null }];
  const types = [koffi.out('int32 *'), ...PARAMETERS[name]];
  const filled = args.map((one) => (one === undefined ? result : one));
  const major = library.func(name, NUMBER, types)(minor, ...filled);
  if (major > CONTINUE_NEEDED) throw new Error(`${name}: status ${major}, ${minor}`);
  return Buffer.from(result.length === 0 ? [] : koffi.decode(result.value, 'uint8', result.length));
}

function nameOf(principal: string): unknown {
  const name = [null];
  call('gss_import_name', wrapped(Buffer.from(principal)), null, name);
  return name[0];
}

export interface Manner {
  readonly service?: string;
  /** Whether the server must prove itself. The Java client does not ask for that. */
  readonly isMutual?: boolean;
  readonly authzid?: string;
  readonly layer?: number;
  /** Sees each token, and may replace it. */
  readonly alter?: (token: Buffer, index: number) => Buffer | Promise<Buffer>;
}

let caches = 0;

/** It keeps its tickets from one login to the next. */
export class Initiator {
  readonly #credentials = [null];

  constructor(kdc: Kdc, principal: string) {
    // `process.env` of a worker thread does not reach C.
    const setenv = koffi.load('libc.so.6').func('int setenv(str, str, int)');
    setenv('KRB5_CONFIG', kdc.env.KRB5_CONFIG, 1);
    const elements = [
      { key: 'client_keytab', value: kdc.keytab(principal) },
      { key: 'ccache', value: `MEMORY:${++caches}` },
    ];
    const store = { count: elements.length, elements };
    const name = nameOf(principal);
    call('gss_acquire_cred_from', name, 0, null, INITIATE, store, this.#credentials, null, null);
  }

  /** `ok`, `closed`, or the error code. */
  async logIn(client: SocketClient, manner: Manner = {}): Promise<string> {
    const { service = SERVICE, isMutual, authzid = '', layer = 1, alter = (one) => one } = manner;
    const [context, target] = [[null], nameOf(service)];
    const flags = INTEGRITY | (isMutual ? MUTUAL : 0);
    const initiate = (token: Uint8Array): Buffer => {
      const rest = [null, flags, 0, null, wrapped(token), null, undefined, null, null];
      return call('gss_init_sec_context', this.#credentials[0], context, target, ...rest);
    };
    let sent = 0;
    const send = async (token: Buffer) => {
      const altered = await alter(token, sent++);
      const asked = client.ask(OpCode.Sasl, (frames) => frames.buffer(altered));
      const { reply } = await asked.catch(() => Promise.reject('closed'));
      return reply.error === 0 ? reply.body.buffer() : Promise.reject(`error ${reply.error}`);
    };
    try {
      let offer = await send(initiate(Buffer.alloc(0)));
      if (isMutual && offer !== null) offer = await send(initiate(offer));
      if (offer === null) return 'no offer';
      const layers = call('gss_unwrap', context[0], wrapped(offer), undefined, null, null);
      if (layers.toString('hex') !== '01010000') return `offer ${layers.toString('hex')}`;
      const choice = wrapped(Buffer.concat([Buffer.of(layer, 1, 0, 0), Buffer.from(authzid)]));
      const last = await send(call('gss_wrap', context[0], 0, 0, choice, null, undefined));
      return last === null ? 'ok' : 'a last token';
    } catch (refusal) {
      if (typeof refusal === 'string') return refusal;
      throw refusal;
    }
  }
}
