import { test } from 'node:test';
import { killAtRandom } from './random-kills.ts';

/**
 * `npm run verify` runs fifty rounds. Two are enough to reveal most bugs, because each kill interrupts creations and
 * callbacks.
 */
test('a node that is killed at any moment loses no acknowledged task and no due execution', (t) => killAtRandom(t, 2));
