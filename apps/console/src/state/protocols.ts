import type { ProtocolList } from '@lockstep/admin/api';
import { useMemo } from 'preact/hooks';
import { get, RETRY_MS, type RequestError } from '../client/requests.ts';
import { Cell, useStore } from './store.ts';

/** The stylesheet defines `--series-0` to `--series-4`. */
const COLORS = 5;

export type Protocol = ProtocolList['protocols'][number];

const keySets = new Cell<readonly Protocol[]>([]);

const protocolsOf = (all: readonly Protocol[]): Protocol[] =>
  all.filter(({ partOf }) => partOf === undefined);

/** The protocols and their additional keyspaces. */
export const useKeySets = (): readonly Protocol[] => useStore(keySets).value;

export function useProtocols(): readonly Protocol[] {
  const all = useKeySets();
  return useMemo(() => protocolsOf(all), [all]);
}

let retry: number | undefined;

/** A failure leaves the list as it is. */
export function loadProtocols(): void {
  get<ProtocolList>('protocols').then(
    (list) => keySets.set(list.protocols),
    (error: RequestError) => {
      clearTimeout(retry);
      if (error.isTransient) retry = setTimeout(loadProtocols, RETRY_MS);
    },
  );
}

/** The CSS variable with a protocol's colour, which is the same on every page. */
export function colorVariableOf(name: string): string {
  const protocol = keySets.value.find((one) => one.name === name)?.partOf ?? name;
  const index = protocolsOf(keySets.value).findIndex((one) => one.name === protocol);
  return index < 0 ? '--muted' : `--series-${index % COLORS}`;
}
