export { MUTANTS } from './catalogue.ts';
export { applyEdits, type Edit, type Mutant } from './mutant.ts';
export { formatResults, type Kill } from './table.ts';
