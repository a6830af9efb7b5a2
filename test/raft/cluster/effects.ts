import type { Effect } from '../../../src/raft/ports.ts';
import type { TestCluster } from './cluster.ts';

export type EffectOf<T extends Effect['type']> = Extract<Effect, { readonly type: T }>;

/** The effects of one type that a node has emitted since `cluster.events` was last cleared. */
export const effectsOf = <T extends Effect['type']>(cluster: TestCluster, name: string, type: T): EffectOf<T>[] =>
  cluster.events.flatMap((event) =>
    event.kind === 'effect' && event.node === name && event.effect.type === type ? [event.effect as EffectOf<T>] : [],
  );
