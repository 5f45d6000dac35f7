import type {
  ClientList,
  ClientRow,
  CloseClientsReply,
  CloseClientsRequest,
} from '@lockstep/admin/api';
import { formatBytes, printable } from '@lockstep/model';
import { askAny, pathWith, sendAny } from '../../client/admin-client.ts';
import { formatMs, printJson, printResult } from '../../client/output.ts';
import { cut, printTable } from '../../client/table.ts';
import { addressOf, CLIENT_COLUMN, namesOf, warnOfMissing } from '../../client/who.ts';
import { EXIT_CODES } from '../../exit-code.ts';

export interface ClientFilter {
  readonly protocols?: readonly string[] | undefined;
  readonly search?: string | undefined;
  readonly limit: number;
}

/** The member waits for the others before it answers. */
const ANSWER_MS_MAX = 15_000;

export async function printClients(
  addresses: readonly string[],
  { protocols, search, limit }: ClientFilter,
  json: boolean,
): Promise<void> {
  const paths = (protocols ?? [undefined]).map((protocol) =>
    pathWith('/api/clients', { protocol, search, limit }),
  );
  const lists = await Promise.all(
    paths.map((path) => askAny<ClientList>(addresses, path, ANSWER_MS_MAX)),
  );
  const list = lists.reduce((all, one) => ({
    total: all.total + one.total,
    clients: [...all.clients, ...one.clients].sort((a, b) => b.workMs - a.workMs).slice(0, limit),
    missing: all.missing.length > 0 ? all.missing : one.missing,
  }));
  const { clients, total, missing } = list;
  if (json) return printJson(list);
  if (total === 0) console.log('no client matches');
  else {
    printTable(
      [
        cut('address'),
        ...['protocol', 'work', 'requests', 'locks', 'watches'],
        CLIENT_COLUMN,
        { title: 'traffic', ifTooWide: 'below' },
      ],
      clients.map(cellsOf),
    );
    const part = clients.length < total ? `The ${clients.length} most costly of ${total}. ` : '';
    console.log(`${part}Work, requests and traffic are those of the last minute.`);
  }
  warnOfMissing(missing);
}

function cellsOf(row: ClientRow): string[] {
  const { id, member, closedConnections: closed, heldMs } = row;
  const which =
    id === undefined ? `${closed} closed connection${closed === 1 ? '' : 's'}` : `id ${id}`;
  const held = heldMs < 100 ? '' : `, held back ${formatMs(heldMs)}`;
  return [
    addressOf(row),
    row.protocol,
    `${Math.round(100 * row.share)}%`,
    String(row.requests),
    String(row.locks),
    String(row.watches),
    [
      `${which} via ${member}`,
      ...namesOf(row),
      ...(row.secretId ? [`secret ${row.secretId}`] : []),
    ].join(', '),
    `${formatBytes(row.bytesIn)} in, ${formatBytes(row.bytesOut)} out${held}`,
  ];
}

export async function closeClients(
  addresses: readonly string[],
  request: CloseClientsRequest,
  json: boolean,
): Promise<void> {
  const reply = await sendAny<CloseClientsReply>(addresses, '/api/clients/close', request);
  const { closed, missing } = reply;
  printResult(json, reply, `closed ${closed} connection${closed === 1 ? '' : 's'}`);
  for (const { member, reason } of missing) {
    console.error(printable(`lockstep: ${member} ${reason}, so connections may be open there`));
    process.exitCode = EXIT_CODES.failure.code;
  }
}
