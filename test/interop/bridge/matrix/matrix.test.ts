// One library of each protocol. other-rows.test.ts has the rest.
import { FEW_ROWS, testRows } from './play.ts';

testRows(FEW_ROWS);
