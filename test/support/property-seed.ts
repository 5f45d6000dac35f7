// Fixes the property tests' seed, so that a commit has one verdict. `.ci/long` draws a new one.
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.LOCKSTEP_SEED ?? 1) });
