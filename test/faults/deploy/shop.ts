import { z } from 'zod';
import { connect, defineJob, type JobRun } from '../../../src/client/client.ts';

/** The new version of the app adds the job type `export`, and the currency CHF to the payloads. */
export type ShopVersion = 'old' | 'new';

type Handler = (run: JobRun<unknown>) => Promise<void>;

function defineJobs(currencies: readonly string[], run: Handler) {
  const input = z.object({ currency: z.enum(currencies) });
  return {
    mail: defineJob('mail', { input, run }),
    charge: defineJob('charge', { input, run, delivery: 'at_most_once' }),
  };
}

export function connectShop(url: readonly string[], run: Handler = async () => {}) {
  const client = connect({ url });
  return {
    old: client.app('shop', defineJobs(['EUR'], run)),
    new: client.app('shop', {
      ...defineJobs(['EUR', 'CHF'], run),
      export: defineJob('export', { run, delivery: 'at_most_once' }),
    }),
  };
}
