import { test } from 'node:test';
import { killAtRandom } from '../e2e/random-kills.ts';

test('fifty rounds of SIGKILL lose no acknowledged task and no due execution', (t) => killAtRandom(t, 50));
