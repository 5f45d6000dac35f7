import type { ComponentChildren, VNode } from 'preact';

export type Tone = 'neutral' | 'accent' | 'good' | 'warning' | 'error';

interface Props {
  readonly tone: Tone;
  readonly children: ComponentChildren;
}

export const Badge = ({ tone, children }: Props): VNode => (
  <span class={`badge ${tone}`}>{children}</span>
);
