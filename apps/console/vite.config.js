import { defaultClientConditions, defineConfig } from 'vite';

export default defineConfig({
  // Relative addresses, so that a reverse proxy can serve the console under any path.
  base: './',
  resolve: { conditions: ['@lockstep/source', ...defaultClientConditions] },
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  build: {
    // The content security policy allows no data: URLs.
    assetsInlineLimit: 0,
    modulePreload: false,
    reportCompressedSize: false,
    // On a busy machine this check warns about every build.
    rolldownOptions: { checks: { bundlerTimings: false } },
  },
});
