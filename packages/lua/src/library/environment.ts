import { LuaTable } from '../runtime/table.ts';
import { type LuaValue, NativeFunction } from '../runtime/value.ts';
import { type LibraryFunctions, makeLibrary, protect } from './library.ts';
import { baseFunctions, redisProtectedCall } from './library-base.ts';
import { makeBitLibrary } from './library-bit.ts';
import { makeCjsonLibrary } from './library-cjson.ts';
import { makeCmsgpackLibrary } from './library-cmsgpack.ts';
import { makeCoroutineLibrary } from './library-coroutine.ts';
import { environmentFunctions, loadFunctions } from './library-load.ts';
import { mathConstants, mathFunctions } from './library-math.ts';
import { stringFunctions } from './library-string.ts';
import { makeStructLibrary } from './library-struct.ts';
import { tableFunctions } from './library-table.ts';

/** Additions to Lua's standard globals. */
export interface EnvironmentOptions {
  /** Host tables and values by global name, for instance `redis`; they become readonly. */
  readonly globals?: Readonly<Record<string, LuaValue>>;
  /** Globals whose values each run supplies, for instance `KEYS` and `ARGV`. */
  readonly variables?: readonly string[];
  /**
   * True (the default) matches Redis: tables are readonly, reading an unknown global raises, pcall
   * returns an error table's `err`, and getfenv and setfenv are absent. False gives plain 5.1,
   * where a run sees the writes of earlier runs, so create one environment per run.
   */
  readonly isProtected?: boolean;
}

/** A set of globals. Runs in one environment cannot nest. */
export class Environment {
  readonly globals: LuaTable;
  readonly stringMetatable: LuaTable;
  readonly variables: readonly string[];
  isRunning = false;

  constructor(options: EnvironmentOptions = {}) {
    const isProtected = options.isProtected ?? true;
    this.variables = options.variables ?? [];
    const globals = new LuaTable();
    this.globals = globals;
    addFunctions(globals, baseFunctions);
    addFunctions(globals, loadFunctions);
    if (!isProtected) addFunctions(globals, environmentFunctions);
    const string = makeLibrary(stringFunctions);
    globals.set('string', string);
    globals.set('coroutine', makeCoroutineLibrary());
    globals.set('table', makeLibrary(tableFunctions));
    globals.set('math', makeLibrary(mathFunctions, mathConstants));
    globals.set('cjson', makeCjsonLibrary());
    globals.set('cmsgpack', makeCmsgpackLibrary());
    globals.set('bit', makeBitLibrary());
    globals.set('struct', makeStructLibrary());
    for (const [name, value] of Object.entries(options.globals ?? {})) globals.set(name, value);
    globals.set('_VERSION', 'Lua 5.1');
    globals.set('_G', globals);
    // Insert the names now: traversal order must not depend on which run came first.
    for (const name of this.variables) globals.set(name, false);
    this.stringMetatable = LuaTable.fromObject({ __index: string });
    if (isProtected) this.protect();
  }

  private protect(): void {
    this.globals.set('pcall', new NativeFunction('pcall', redisProtectedCall));
    this.globals.metatable = LuaTable.fromObject({
      __index: new NativeFunction('__index', (args, state) => {
        const name = typeof args[1] === 'string' ? args[1] : '?';
        throw state.error(`Script attempted to access nonexistent global variable '${name}'`);
      }),
    });
    protect(this.globals);
    protect(this.stringMetatable);
  }
}

function addFunctions(table: LuaTable, functions: LibraryFunctions): void {
  for (const [name, body] of Object.entries(functions)) {
    table.set(name, new NativeFunction(name, body));
  }
}
