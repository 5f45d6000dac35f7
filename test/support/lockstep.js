// The command as it is shipped, for tests on Node.js 20.
await import('../../apps/lockstep/dist/main.js');
if (process.argv[2] === 'serve') await import('./optimize-later.js');
