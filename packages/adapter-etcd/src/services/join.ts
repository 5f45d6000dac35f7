// Serves Lockstep's own call for a joint hold.
import { fromByteString, SINCE, utf8Text } from '@lockstep/model';
import type { TxnRequest, TxnResponse } from '../gen/rpc.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import type { JoinResult } from '../procedures/join.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import { ETCD } from '../state/keyspace.ts';
import { writePut } from '../state/operation.ts';
import type { Call, Done, RpcError } from '../wire/call.ts';
import { StatusCode } from '../wire/errors.ts';
import { keyValue } from './replies.ts';

/** A repeated request is answered when its key exists, or after a second. */
const CHECK_MS = 25;
const CHECKS_MAX = 40;

const SLASH = Buffer.from('/');

const MALFORMED: RpcError = {
  code: StatusCode.InvalidArgument,
  message: 'lockstep: give two puts: the key NAME/ID with a lease, and NAME with its owner',
};

const TOO_OLD: RpcError = {
  code: StatusCode.Unimplemented,
  message: `lockstep: joint holds need feature level ${SINCE.jointHolds}`,
};

export function join(
  server: EtcdServer,
  { success }: TxnRequest,
  call: Call,
  done: Done<TxnResponse>,
): void {
  const [put, lock] = success.map(({ requestPut }) => requestPut);
  const isWhole = success.length === 2 && put && lock && lock.key.length > 0 && put.lease !== 0n;
  if (
    !isWhole ||
    !put.key.subarray(0, put.key.lastIndexOf('/') + 1).equals(Buffer.concat([lock.key, SLASH]))
  ) {
    done(MALFORMED);
    return;
  }
  if (server.replica.state.featureLevel < SINCE.jointHolds) {
    done(TOO_OLD);
    return;
  }
  const key = put.key.toString('latin1');

  function answer(checksLeft: number): void {
    const record = server.replica.state.get(ETCD, key);
    if (record === undefined && checksLeft > 0 && !call.cancelled) {
      server.ports.clock.setTimer(CHECK_MS, () => answer(checksLeft - 1));
      return;
    }
    const kvs = record ? [keyValue(key, record, true)] : [];
    const responseRange = { header: undefined, kvs, more: false, count: kvs.length };
    done(undefined, {
      header: server.header(),
      succeeded: !!record,
      responses: [{ responseRange }],
    });
  }

  const applied = (result: JoinResult): void => {
    if (result.kind === 'accepted') {
      answer(result.isRepeat ? CHECKS_MAX : 0);
      return;
    }
    const message = `lockstep: no joint hold: ${utf8Text(fromByteString(result.why))}`;
    done({ code: StatusCode.FailedPrecondition, message });
  };
  const writer = server.command(ProcedureId.Join, call);
  writer.bytes(lock.value).u8(call.connection?.mayLockIn?.('redis') === true ? 1 : 0);
  writePut(writer, { ...put, prevKv: false, ignoreValue: false, ignoreLease: false });
  server.submit(writer, new CommandReply<JoinResult, TxnResponse>(done, applied), done);
}
