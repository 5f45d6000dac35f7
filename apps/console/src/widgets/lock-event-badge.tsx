import type { LockEvent } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { Badge, type Tone } from './badge.tsx';

const TONES: Readonly<Record<LockEvent['kind'], Tone>> = {
  granted: 'good',
  queued: 'accent',
  released: 'neutral',
  expired: 'warning',
  forced: 'error',
};

export const LockEventBadge = ({ kind }: Pick<LockEvent, 'kind'>): VNode => (
  <Badge tone={TONES[kind]}>{kind}</Badge>
);
