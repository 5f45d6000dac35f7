import {
  BinaryWriter,
  type MemberId,
  ProcedureFamily,
  SINCE,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { setMember } from './hello.ts';

const HINT_PEER_ADDRESS = ProcedureFamily.System + 16;

interface PeerAddressHint {
  readonly member: MemberId;
  readonly peerAddress: string;
}

/** Records where the submitter reaches a member that was bootstrapped without an address. */
export function encodePeerAddressHint(member: MemberId, peerAddress: string): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), HINT_PEER_ADDRESS, 1);
  return writer.varint(member).bytes(utf8Bytes(peerAddress)).take();
}

/** Only sets an empty address, so the first hint stays and never replaces a real address. */
export const hintPeerAddress: Procedure<PeerAddressHint, undefined> = {
  id: HINT_PEER_ADDRESS,
  version: 1,
  name: 'system.hint-peer-address',
  readOnly: false,
  since: SINCE.observers,
  decode: (reader) => ({ member: reader.varint(), peerAddress: utf8Text(reader.bytes()) }),
  run(transaction, { member, peerAddress }): undefined {
    const tx = transaction as MachineTransaction;
    const row = tx.store.members.get(member);
    if (row?.record.peerAddress !== '') return;
    setMember(tx, row, { ...row.record, peerAddress, peerAddressIsHint: true });
  },
};
