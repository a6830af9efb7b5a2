import type { TargetList } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { pluralize } from '../components/numbers.ts';
import { Timestamp } from '../components/timestamp.tsx';
import type { PageContext } from '../page.ts';

const REFRESH_INTERVAL_MS = 5_000;

/** Lists the workers that receive callbacks over their own connection. Renders nothing if no worker is connected. */
export function ConnectedWorkers({ page }: { readonly page: PageContext }) {
  const { value } = useFetch<TargetList>(page.client, 'v1/targets', {}, REFRESH_INTERVAL_MS);
  const workers = (value?.items ?? []).filter(({ connected }) => connected !== undefined);
  if (workers.length === 0) return null;
  return (
    <section class="card" aria-labelledby="programs">
      <div class="card-head">
        <h2 id="programs">Connected workers</h2>
      </div>
      <ul class="rows" aria-labelledby="programs">
        {workers.map(({ target, waiting, connected }) => (
          <li key={target} class="row-target">
            <span class="strong">{target}</span>
            <span class="small quiet">
              since <Timestamp at={connected?.since ?? ''} />
            </span>
            <span class="number">{pluralize(connected?.places ?? 0, 'callback', 'callbacks')} at a time</span>
            <span class="small quiet">{waiting === 0 ? null : pluralize(waiting, 'run waiting', 'runs waiting')}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}
