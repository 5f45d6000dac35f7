import type { VNode } from 'preact';
import { useProtocols } from '../state/protocols.ts';
import { setParams, useRoute } from '../state/route.ts';
import { Choice } from './choice.tsx';

/** Edits the parameter `only` of the page's URL. `seen` adds the protocols of the page's rows. */
export function ProtocolFilter({ seen = [] }: { readonly seen?: Iterable<string> }): VNode {
  const names = new Set([...useProtocols().map(({ name }) => name), ...seen]);
  return (
    <Choice<string | undefined>
      label="Protocol"
      options={[[undefined, 'All'], ...[...names].map((name) => [name, name] as const)]}
      value={useRoute().params.only}
      onChange={(only) => setParams({ only })}
    />
  );
}
