import type { LeaseList } from '@lockstep/admin/api';
import { askAny, pathWith } from '../client/admin-client.ts';
import { formatMs, printJson } from '../client/output.ts';
import { cut, printTable } from '../client/table.ts';
import { CLIENT_COLUMN, warnOfMissing, whoText } from '../client/who.ts';

export async function printLeases(
  addresses: readonly string[],
  protocol: string | undefined,
  json: boolean,
): Promise<void> {
  const list = await askAny<LeaseList>(addresses, pathWith('/api/leases', { protocol }));
  if (json) printJson(list);
  else if (list.leases.length === 0) console.log('there are no leases or sessions');
  else {
    printTable(
      [cut('id'), 'protocol', 'kind', 'ttl', 'left', 'keys', CLIENT_COLUMN],
      list.leases.map((one) => [
        one.id,
        one.protocol,
        one.kind,
        formatMs(one.ttlMs),
        formatMs(one.msLeft),
        String(one.keys),
        whoText(one),
      ]),
    );
    warnOfMissing(list.missing);
  }
}
