import type { ComponentChildren, VNode } from 'preact';
import type { Tone } from './badge.tsx';
import { Icon, type IconName } from './icon.tsx';

interface Props {
  readonly tone: Tone;
  readonly icon?: IconName;
  readonly title: ComponentChildren;
  /** A screen reader announces it when it appears. */
  readonly isAlert?: boolean;
  readonly children?: ComponentChildren;
}

export const Notice = ({ tone, icon = 'warning', title, isAlert, children }: Props): VNode => (
  <div class={`notice ${tone}`} role={isAlert ? 'alert' : undefined}>
    <Icon name={icon} />
    <p>
      <strong>{title}</strong> {children}
    </p>
  </div>
);
