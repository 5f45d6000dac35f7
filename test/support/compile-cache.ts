// Each file that starts servers has its own process, which loads Vitest and the packages again.
// vitest.config.ts gives these processes one compile cache.
import { flushCompileCache } from 'node:module';
import { afterAll } from 'vitest';

// The programs that a test starts must run as they do for users.
delete process.env.NODE_COMPILE_CACHE;

// Node.js writes the cache when it exits, but Vitest ends the process with a signal.
afterAll(() => flushCompileCache());
