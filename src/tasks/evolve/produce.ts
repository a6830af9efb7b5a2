import { Immer } from 'immer';

/**
 * Immer without freezing, which would visit all of an entity and reach objects that it shares with events. A draft costs
 * 5 µs and 4 KB of garbage (decision 0019), so code that executes for every creation or run, or for each task of a bulk
 * change, copies objects directly. The simulators freeze events and entities instead (docs/contributing/simulation.md).
 */
export const { produce } = new Immer({ autoFreeze: false });
