import type { NarratedNode } from './moment.ts';
import { describeNodeRole } from './node-labels.ts';

export function NodeHeader({ status }: { readonly status: NarratedNode }) {
  return (
    <div class="node-head">
      <h2 id={`node-${status.node}`}>{status.node}</h2>
      <span class="node-does">{describeNodeRole(status)}</span>
      {status.isCutOff ? <span class="node-fault">cut off</span> : null}
      {status.isSlow ? <span class="node-fault">slow disk</span> : null}
    </div>
  );
}
