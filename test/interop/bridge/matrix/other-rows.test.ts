// @module-tag release
// @module-tag first

import { FEW_ROWS, testRows } from './play.ts';
import { ROWS } from './rows.ts';

testRows(ROWS.filter((row) => !FEW_ROWS.includes(row)));
