export type { Defects } from './defects.ts';
export { FAULT_KINDS, type Fault, type FaultKind } from './faults/fault.ts';
export { optionsOf, type Replay, readReplay, replayOf } from './replay.ts';
export { type RunResult, unreached } from './result.ts';
export { SCENARIO_NAMES, SCENARIOS, type ScenarioName, scenarioOf } from './scenarios.ts';
export type { Settings } from './settings.ts';
export { type ShrinkOptions, shrink } from './shrink.ts';
export { type RunOptions, runSeed, simulate } from './simulate.ts';
export type { Violation } from './world.ts';
