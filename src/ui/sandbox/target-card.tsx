import type { Delivery } from './simulated-target.ts';

const VISIBLE_DELIVERIES_MAX = 2;

/** Shows the server that receives the callbacks, with the number of requests per `webhook-id`. */
export function TargetCard({ deliveries }: { readonly deliveries: readonly Delivery[] }) {
  const total = deliveries.reduce((sum, { count }) => sum + count, 0);
  const duplicates = total - deliveries.length;
  return (
    <section class="node sandbox-target look-target" aria-labelledby="sandbox-target">
      <div class="node-head">
        <h2 id="sandbox-target">Target</h2>
        <span class="quiet">your server</span>
      </div>
      <p class="received">
        <strong class="received-count">{total}</strong> {total === 1 ? 'request' : 'requests'} received
        {duplicates === 0 ? null : (
          <span class="received-duplicates">
            , {duplicates} {duplicates === 1 ? 'duplicate' : 'duplicates'}
          </span>
        )}
      </p>
      <div class="received-ids small quiet">
        {deliveries.slice(-VISIBLE_DELIVERIES_MAX).map(({ task, webhookId, count }) => (
          <p key={webhookId}>
            {task} · <code>webhook-id: {webhookId}</code> × {count}
          </p>
        ))}
      </div>
    </section>
  );
}
