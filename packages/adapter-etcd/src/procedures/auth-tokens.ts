import {
  type BinaryReader,
  BinaryWriter,
  type ByteString,
  type Index,
  type Principal,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure } from '@lockstep/state-machine';
import { authOf, TOKENS } from '../state/auth/keyspaces.ts';
import { MEMBER } from '../state/auth/records.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

interface TokenArguments {
  /** Digest of the token. */
  readonly key: ByteString;
  readonly ttlMs: number;
}

interface IssueArguments extends TokenArguments {
  readonly principal: Principal;
}

export interface TokenIssued {
  readonly kind: 'token';
  readonly index: Index;
}

export function encodeTokenIssue(key: ByteString, principal: Principal, ttlMs: number): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), ProcedureId.TokenIssue, 1, MEMBER);
  return writer.byteString(key).varint(ttlMs).varint(principal).take();
}

export function encodeTokenRenewal(key: ByteString, ttlMs: number): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), ProcedureId.TokenRenew, 1, MEMBER);
  return writer.byteString(key).varint(ttlMs).take();
}

/** Stores a token after a password check. Fails if the password has changed since. */
export const tokenIssueProcedure: Procedure<IssueArguments, TokenIssued | Failure> = {
  id: ProcedureId.TokenIssue,
  version: 1,
  name: 'etcd.token-issue',
  readOnly: false,
  since: SINCE.etcdAuth,
  decode: (reader: BinaryReader) => ({
    key: reader.byteString(),
    ttlMs: reader.varint(),
    principal: reader.varint(),
  }),
  run(tx, { key, ttlMs, principal }) {
    const auth = authOf(tx);
    if (!auth.settings.enabled) return failure('AUTH_NOT_ENABLED');
    if (auth.user(principal) === undefined) return failure('AUTH_FAILED');
    tx.put(TOKENS, key, principal, { deadline: tx.time + ttlMs });
    return { kind: 'token', index: tx.entryIndex };
  },
};

export const tokenRenewProcedure: Procedure<TokenArguments, undefined> = {
  id: ProcedureId.TokenRenew,
  version: 1,
  name: 'etcd.token-renew',
  readOnly: false,
  since: SINCE.etcdAuth,
  decode: (reader: BinaryReader) => ({ key: reader.byteString(), ttlMs: reader.varint() }),
  run(tx, { key, ttlMs }) {
    const record = tx.get(TOKENS, key);
    if (record === undefined) return;
    tx.put(TOKENS, key, record.value, { deadline: tx.time + ttlMs, touch: false });
  },
};
