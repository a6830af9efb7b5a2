/** Preloaded into a node, so that a short test sees many checkpoints. The product has no setting for the interval. */
import { registerHooks } from 'node:module';

/** Matches in `state-checkpointer.ts` and in the bundle. */
const INTERVAL = /\bCHECKPOINT_INTERVAL_MS ?= ?[\d_e]+/;

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const source = String(loaded.source);
    if (!INTERVAL.test(source)) return loaded;
    return { ...loaded, source: source.replace(INTERVAL, 'CHECKPOINT_INTERVAL_MS = 6_000') };
  },
});
