import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { AnyFault, RunResult } from './result.ts';
import type { Settings } from './settings.ts';
import type { RunOptions } from './simulate.ts';

const FORMAT = 1;

/** A replay file. It lists everything that the seed drew, so that it can be edited. */
export interface Replay {
  readonly format: typeof FORMAT;
  /** The run's original result, for human readers. */
  readonly note: string;
  /** The probes without which a regression no longer tests its case. */
  readonly reaches?: readonly string[];
  readonly seed: number;
  readonly settings: Settings;
  readonly faults: readonly AnyFault[];
}

export function replayOf(result: RunResult, note: string): Replay {
  const { seed, settings, faults } = result;
  return { format: FORMAT, note, seed, settings, faults };
}

export function optionsOf({ seed, settings, faults }: Replay): RunOptions {
  return { seed, settings, faults };
}

export function readReplay(path: string): Replay {
  const replay = JSON.parse(readFileSync(path, 'utf8')) as Replay;
  if (replay.format !== FORMAT) throw new Error(`${path}: format ${replay.format} is unknown`);
  return replay;
}

export function writeReplay(path: string, replay: Replay): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(replay, undefined, 1)}\n`);
}
