import type { VNode } from 'preact';
import { colorVariableOf, useProtocols } from '../state/protocols.ts';

export function ProtocolTag({ name }: { readonly name: string }): VNode {
  useProtocols();
  return (
    <span class="protocol" style={{ '--color': `var(${colorVariableOf(name)})` }}>
      {name}
    </span>
  );
}
