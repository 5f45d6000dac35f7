export { type Chunk, compile, functionOf, type RunOptions, run } from './library/chunk.ts';
export { Environment, type EnvironmentOptions } from './library/environment.ts';
export { type LibraryFunctions, makeLibrary } from './library/library.ts';
export { type BudgetKind, LuaBudgetError, LuaError, LuaSyntaxError } from './runtime/error.ts';
export { numberToString } from './runtime/number-text.ts';
export type { Meter } from './runtime/source-steps.ts';
export { type Allowance, type Budget, DEFAULT_BUDGET, LuaState } from './runtime/state.ts';
export { LuaTable } from './runtime/table.ts';
export {
  type ByteString,
  LuaFunction,
  LuaUserdata,
  type LuaValue,
  type NativeBody,
  NativeFunction,
  typeName,
} from './runtime/value.ts';
