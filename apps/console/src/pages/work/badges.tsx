// Each state has its own word, and a sign besides its colour.
import type { InstanceState, JobState } from '@lockstep/admin/api';
import type { VNode } from 'preact';
import { Badge, type Tone } from '../../widgets/badge.tsx';
import { Icon, type IconName } from '../../widgets/icon.tsx';

export type Look = readonly [tone: Tone, icon: IconName, text: string];

/** The most urgent first. */
export const JOB_STATES: Readonly<Record<JobState, Look>> = {
  overdue: ['error', 'warning', 'overdue'],
  ahead: ['error', 'clock', 'ahead'],
  'no-instance': ['warning', 'client', 'no instance'],
  'long-running': ['warning', 'up', 'running long'],
  retrying: ['warning', 'refresh', 'retrying'],
  interrupted: ['warning', 'undo', 'interrupted'],
  paused: ['neutral', 'pause', 'paused'],
  running: ['accent', 'play', 'running'],
  starting: ['accent', 'right', 'starting'],
  waiting: ['neutral', 'clock', 'waiting'],
};

export const INSTANCE_STATES: Readonly<Record<InstanceState, Look>> = {
  serving: ['good', 'check', 'serving'],
  'warming-up': ['accent', 'up', 'warming up'],
  'stand-by': ['neutral', 'clock', 'stand-by'],
  duplicate: ['warning', 'warning', 'duplicate'],
  drained: ['neutral', 'pause', 'drained'],
  silent: ['error', 'warning', 'silent'],
  sick: ['error', 'close', 'sick'],
};

export const SLOW: Look = ['warning', 'up', 'slow'];

const OUTCOMES: ReadonlyMap<string, Look> = new Map([
  ['succeeded', ['good', 'check', 'succeeded']],
  ['running', JOB_STATES.running],
  ['failed', ['error', 'close', 'failed']],
  ['abandoned', ['error', 'close', 'abandoned']],
  ['lost', ['warning', 'warning', 'lost']],
  ['stopped', JOB_STATES.interrupted],
  ['cancelled', ['neutral', 'stop', 'cancelled']],
]);

export const lookOf = (outcome: string): Look =>
  OUTCOMES.get(outcome) ?? ['neutral', 'clock', outcome];

export const StateBadge = ({ look: [tone, icon, text] }: { readonly look: Look }): VNode => (
  <Badge tone={tone}>
    <Icon name={icon} />
    {text}
  </Badge>
);
