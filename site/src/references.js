// The libraries' reference pages, from their types and comments.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { Application } from 'typedoc';
import { writePage } from './pages.js';
import { PAGES, ROOT, SITE } from './paths.js';

/** @type {(library: string, name: string, entry?: string) => Promise<void>} */
async function writeTypeScript(library, name, entry = 'index.ts') {
  /** @type {import('typedoc').TypeDocOptions & import('typedoc-plugin-markdown').PluginOptions} */
  const options = {
    name,
    entryPoints: [join(ROOT, 'packages', library, 'src', entry)],
    tsconfig: join(ROOT, 'packages', library, 'tsconfig.json'),
    plugin: ['typedoc-plugin-markdown'],
    out: join(PAGES, 'api'),
    entryFileName: library,
    router: 'module',
    cleanOutputDir: false,
    // The workspace's own packages may not be installed.
    compilerOptions: { typeRoots: [join(SITE, 'node_modules/@types')] },
    readme: 'none',
    logLevel: 'Warn',
    skipErrorChecking: true,
    disableSources: true,
    excludeExternals: true,
    excludeProtected: true,
    sort: ['source-order'],
    groupOrder: ['Functions', 'Interfaces', 'Classes', 'Properties', '*'],
    hidePageHeader: true,
    useCodeBlocks: true,
    expandParameters: true,
    expandObjects: true,
    parametersFormat: 'table',
    interfacePropertiesFormat: 'table',
    classPropertiesFormat: 'table',
    typeDeclarationFormat: 'table',
    tableColumnSettings: { hideModifiers: true, hideInherited: true, hideOverrides: true },
  };
  const typedoc = await Application.bootstrapWithPlugins(options);
  const project = await typedoc.convert();
  if (project) await typedoc.generateOutputs(project);
  if (!project || typedoc.logger.hasErrors()) throw new Error(`TypeDoc failed for ${library}`);
}

export async function writeReferences() {
  await writeTypeScript('client', 'Node.js client API');
  await writeTypeScript('fencing', 'Fencing API');
  await writeTypeScript('admin', 'Admin API types', 'api.ts');
  const script = [join(SITE, 'src/python_reference.py'), join(ROOT, 'clients/python/src')];
  writePage('api/python.md', execFileSync('python3', script, { encoding: 'utf8' }));
}
