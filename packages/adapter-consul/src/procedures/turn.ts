import {
  BinaryWriter,
  type ByteString,
  type Principal,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure } from '@lockstep/state-machine';
import { SESSION_LEASE } from '../state/keyspaces.ts';
import { holdOf, holdPlaceOf } from '../state/locks/recognize.ts';
import { ProcedureId } from './ids.ts';

export function encodeAskForTurn(key: ByteString, principal?: Principal): Uint8Array {
  return writeCommandHead(new BinaryWriter(64), ProcedureId.AskForTurn, 1, principal)
    .byteString(key)
    .take();
}

/** A client waits in a blocking query for a bridged key: that counts as a refused attempt. */
export const askForTurn: Procedure<ByteString, void> = {
  id: ProcedureId.AskForTurn,
  version: 1,
  name: 'consul.ask-for-turn',
  since: SINCE.consul,
  readOnly: false,
  decode: (reader) => reader.byteString(),
  run(tx, key) {
    if (holdOf(tx, key) === undefined) return;
    // Without a session, the client only watches.
    const watches = tx.bridge.isStrict && tx.leaseCount(SESSION_LEASE) === 0;
    if (watches) tx.bridge.watched(...holdPlaceOf(key));
    else tx.bridge.refused(...holdPlaceOf(key));
  },
};
