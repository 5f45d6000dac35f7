import { LuaClosure } from '../runtime/closure.ts';
import { LuaSyntaxError } from '../runtime/error.ts';
import type { LuaState } from '../runtime/state.ts';
import type { LuaTable } from '../runtime/table.ts';
import { type ByteString, LuaFunction, type LuaValue } from '../runtime/value.ts';
import { argumentError, checkAny, checkFunction, checkString, checkTable } from './arguments.ts';
import { compile, functionOf } from './chunk.ts';
import type { LibraryFunctions } from './library.ts';
import { checkLevel } from './library-base.ts';

// Approximate steps per byte of source, and the depth units that the parser needs.
const STEPS_PER_BYTE = 4;
const PARSER_DEPTH = 1_200;

/** Compiles source during a run. A syntax error is returned, not raised. */
function load(state: LuaState, source: ByteString, chunkName: ByteString): LuaValue[] {
  state.surcharge(chunkName.length);
  state.charge(source.length * STEPS_PER_BYTE);
  state.allocate(source.length * STEPS_PER_BYTE);
  if (source.startsWith('\x1b')) return [undefined, 'attempt to load a binary chunk'];
  state.enter(PARSER_DEPTH);
  try {
    return [functionOf(compile(source, chunkName, state.surcharges ? state : undefined), state)];
  } catch (error) {
    if (!(error instanceof LuaSyntaxError)) throw error;
    return [undefined, error.message];
  } finally {
    state.depth -= PARSER_DEPTH;
  }
}

/** `load` and `loadstring`; text only, since byte code could break the sandbox. */
export const loadFunctions: LibraryFunctions = {
  load: (args, state) => {
    const reader = checkFunction(state, args, 1);
    const name = args[1] === undefined ? '=(load)' : checkString(state, args, 2);
    const pieces: string[] = [];
    for (;;) {
      const [piece] = state.call(reader, []);
      if (piece === undefined || piece === '') break;
      if (typeof piece !== 'string') return [undefined, 'reader function must return a string'];
      state.allocate(piece.length);
      pieces.push(piece);
    }
    return load(state, pieces.join(''), name);
  },
  loadstring: (args, state) => {
    const source = checkString(state, args, 1);
    return load(state, source, args[1] === undefined ? source : checkString(state, args, 2));
  },
};

function functionAt(args: LuaValue[], state: LuaState): LuaFunction {
  if (args[0] instanceof LuaFunction) return args[0];
  const level = checkLevel(state, args);
  const frame = state.frameAt(level);
  if (frame?.closure == null) throw argumentError(state, 1, 'invalid level');
  return frame.closure;
}

/** `getfenv` and `setfenv`; Redis hides them from scripts, plain 5.1 has them. */
export const environmentFunctions: LibraryFunctions = {
  getfenv: (args, state) => {
    if (args[0] === 0) return [state.globals];
    const target = functionAt(args, state);
    return [target instanceof LuaClosure ? target.environment : state.globals];
  },
  setfenv: (args, state) => {
    checkAny(state, args, 1);
    const environment: LuaTable = checkTable(state, args, 2);
    const target = functionAt(args, state);
    if (!(target instanceof LuaClosure)) {
      throw state.error("'setfenv' cannot change environment of given object");
    }
    target.environment = environment;
    return [target];
  },
};
