// Tells a client at its call, and not at the first due time, why its job or group cannot run.
import { folderOf, kindOf, mistakeIn, nameOf } from '@lockstep/controller';
import { quotedKey, SINCE } from '@lockstep/model';
import type { TxnRequest, TxnResponse } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import { workKeysOf } from '../local/work/keys.ts';
import { isMirrorName } from '../state/locks/recognize.ts';
import { type Call, type Done, type RpcError, rpcError } from '../wire/call.ts';
import { StatusCode } from '../wire/errors.ts';
import { keyRange } from '../wire/key-range.ts';

const KEYS_SEARCHED = 100;

const refusal = (code: RpcError['code'], why: string): RpcError => ({
  code,
  message: `lockstep: ${why}`,
});

function refusalOf(server: EtcdServer, { success }: TxnRequest, call: Call): RpcError | undefined {
  const { state } = server.replica;
  const put = success.length === 1 ? success[0]!.requestPut : undefined;
  const folder = put?.key.toString('latin1') ?? '';
  const [kind, name] = [kindOf(folder), nameOf(folder)];
  if (put === undefined || name === '' || folder !== folderOf(kind, name)) {
    const why = 'give one put, with the key NAME.job/ or NAME.group/ and the offer as its value';
    return refusal(StatusCode.InvalidArgument, why);
  }
  if (state.featureLevel < SINCE.controller) {
    return refusal(StatusCode.Unimplemented, `this needs feature level ${SINCE.controller}`);
  }
  const access = server.identity.accessOf(call);
  const locks = kind === 'job' ? `${name}/` : `${name}.partition/`;
  for (const prefix of [folder, locks]) {
    const range = keyRange(prefix, `${prefix.slice(0, -1)}0`);
    const error = access.write(range) ?? access.read(range);
    if (error === undefined) continue;
    if (error !== 'PERMISSION_DENIED') return rpcError(error);
    const subject = `the ${kind} ${quotedKey(name)}`;
    const why = `${subject} needs the right to read and write ${quotedKey(prefix)}`;
    return refusal(StatusCode.PermissionDenied, why);
  }
  const mistake = mistakeIn(kind, put.value);
  if (mistake !== undefined) return refusal(StatusCode.InvalidArgument, mistake);
  if (kind === 'group') return undefined;
  const data = workKeysOf(state)
    .under(locks, KEYS_SEARCHED)
    .find(({ key, lease }) => lease === 0n && !isMirrorName(key));
  if (data === undefined) return undefined;
  const why =
    `each run holds the lock ${quotedKey(name)}, which would wait for ever for the key ` +
    `${quotedKey(data.key)}. Move that key, or rename the job.`;
  return refusal(StatusCode.FailedPrecondition, why);
}

export function checkOffer(
  server: EtcdServer,
  request: TxnRequest,
  call: Call,
  done: Done<TxnResponse>,
): void {
  server.read(call, done, () => {
    const error = refusalOf(server, request, call);
    if (error) done(error);
    else done(undefined, { header: server.header(), succeeded: true, responses: [] });
  });
}
