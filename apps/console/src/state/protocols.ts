import type { ProtocolList } from '@lockstep/admin/api';
import { get } from '../client/requests.ts';
import { Cell, useStore } from './store.ts';

/** The stylesheet defines `--series-0` to `--series-4`. */
const COLORS = 5;

export type Protocol = ProtocolList['protocols'][number];

const protocols = new Cell<readonly Protocol[]>([]);

export const useProtocols = (): readonly Protocol[] => useStore(protocols).value;

/** Does nothing once the list is known. After a failure the next call tries again. */
export function loadProtocols(): void {
  if (protocols.value.length > 0) return;
  get<ProtocolList>('protocols').then(
    (list) => protocols.set(list.protocols),
    () => {},
  );
}

/** The CSS variable with a protocol's colour, which is the same on every page. */
export function colorVariableOf(name: string): string {
  const index = protocols.value.findIndex((protocol) => protocol.name === name);
  return index < 0 ? '--muted' : `--series-${index % COLORS}`;
}
