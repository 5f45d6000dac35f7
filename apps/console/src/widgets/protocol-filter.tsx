import type { VNode } from 'preact';
import { useProtocols } from '../state/protocols.ts';
import { setParams, useRoute } from '../state/route.ts';
import { Choice } from './choice.tsx';

/** Edits the parameter `only` of the page's URL. */
export const ProtocolFilter = (): VNode => (
  <Choice<string | undefined>
    label="Protocol"
    options={[[undefined, 'All'], ...useProtocols().map(({ name }) => [name, name] as const)]}
    value={useRoute().params.only}
    onChange={(only) => setParams({ only })}
  />
);
