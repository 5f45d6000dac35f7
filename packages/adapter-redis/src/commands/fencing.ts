import type { ByteString } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import type { SessionOptions } from '../local/session-options.ts';
import { parseToken } from '../state/fence.ts';
import { SYNTAX_ERROR, wrongArity } from '../wire/errors.ts';
import { error, OK, type Reply } from '../wire/reply.ts';
import { clientRow } from './row.ts';

/** CLIENT FENCE lockkey token, CLIENT FENCE OFF. */
export function guard(session: SessionOptions, argv: readonly ByteString[]): Reply {
  const { lockInterest, db } = session;
  if (argv.length === 3 && argv[2]!.toUpperCase() === 'OFF') {
    session.setLockInterest({ ...lockInterest, guard: undefined });
    return OK;
  }
  if (argv.length !== 4) return wrongArity('client|fence');
  const token = parseToken(argv[3]!);
  // GUARD would parse this key as its HIGH keyword.
  if (argv[2]!.toUpperCase() === 'HIGH') return error("ERR a lock called 'HIGH' cannot guard");
  session.setLockInterest({ ...lockInterest, guard: { db, key: argv[2]!, token } });
  return OK;
}

/** CLIENT FENCING ON [EXPIRING], CLIENT FENCING OFF. */
function fencing(session: ClientSession, argv: readonly ByteString[]): Reply {
  const [word, more, ...rest] = argv.slice(2).map((text) => text.toUpperCase());
  const isExpiring = word === 'ON' && more === 'EXPIRING';
  if ((word !== 'ON' && word !== 'OFF') || rest.length > 0) return error(SYNTAX_ERROR);
  if (more !== undefined && !isExpiring) return error(SYNTAX_ERROR);
  if (word === 'ON' && session.protocol !== 3) {
    return error('ERR CLIENT FENCING needs RESP3: send HELLO 3 first, or ask with FENCE');
  }
  const { guard } = session.lockInterest;
  session.setLockInterest({ wantsTokens: word === 'ON', wantsExpiry: isExpiring, guard });
  return OK;
}

export const fencingRows: readonly SessionCommand[] = [
  clientRow(
    'fence',
    -3,
    'keys',
    'Lets writes through only while a lock is held under that token.',
    guard,
  ),
  clientRow(
    'fencing',
    -3,
    'open',
    'Tells the token of each lock that this connection takes.',
    fencing,
  ),
];
