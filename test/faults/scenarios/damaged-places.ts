import { join } from 'node:path';
import { type BaselineData, createBaselineData } from '../damaged-places/baseline.ts';
import { CORRUPTION_SITE_COUNT, corruptionSiteOf } from '../damaged-places/corruption-site.ts';
import { runCorruptionRound } from '../damaged-places/round.ts';
import { formatCorruptionTable, type SiteOutcome } from '../damaged-places/table.ts';
import { openSink } from '../sink.ts';
import { runRounds } from './rounds.ts';
import type { Scenario } from './scenario.ts';

/**
 * Corrupts any file of a data directory, on a single node and on one of three, before and after a log compaction. The
 * round number determines the site, so `--from-round` reproduces it.
 */
export const corruptByteScenario: Scenario = {
  name: 'damaged-places',
  goal: 'one byte of a stopped node is damaged, in any file: every task is called once, but for at most one that the node names',
  roundsDefault: CORRUPTION_SITE_COUNT,
  async run(context) {
    const sink = await openSink(null);
    const baselines = new Map<string, BaselineData>();
    const outcomes: SiteOutcome[] = [];
    try {
      const outcome = await runRounds(context, async (round) => {
        const site = corruptionSiteOf(round);
        const { size, moment } = site;
        const name = `${size}-${moment}`;
        const from =
          baselines.get(name) ?? (await createBaselineData(size, moment, join(context.directory, name), sink));
        baselines.set(name, from);
        const directory = join(context.directory, `round-${round}`);
        const log = (message: string): void => context.log(`round ${round}: ${message}`);
        const { broken, ...result } = await runCorruptionRound({ site, from, directory, sink, log });
        outcomes.push({ ...site, ...result });
        return { diagnostics: new Map(), broken };
      });
      for (const line of formatCorruptionTable(outcomes)) context.log(line);
      return outcome;
    } finally {
      await sink.close();
    }
  },
};
