import { join } from 'node:path';
import { PYTHON_CLIENT } from '../../scripts/workspace.js';
import { TOOLS } from './tools.ts';

/** Has the package's dependencies and tools, but not the package. */
export const PYTHON: string = join(TOOLS, 'lockstep-py/bin/python');

/** A command line in which Python imports `lockstep` from this checkout, and from `folders`. */
export const pythonWithClient = (...folders: string[]): string[] => [
  'env',
  `PYTHONPATH=${[join(PYTHON_CLIENT, 'src'), ...folders.map((one) => join(TOOLS, one))].join(':')}`,
  PYTHON,
];
