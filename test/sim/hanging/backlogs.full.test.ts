/** The check `host-matrix` has the rows with three nodes. */
import { testBacklogs } from './matrix-tests.ts';

testBacklogs(({ voters }) => voters === undefined);
