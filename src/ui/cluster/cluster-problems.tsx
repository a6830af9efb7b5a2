import type { ClusterResponse } from '../api/responses.ts';
import { Alert } from '../components/alert.tsx';
import { Timestamp } from '../components/timestamp.tsx';

/** Omits unreachable members. Their own alert appears sooner, also for scoped tokens, and explains the quorum. */
export function ClusterProblems({ cluster: { problems = [] } }: { readonly cluster: ClusterResponse }) {
  return problems
    .filter(({ kind }) => kind !== 'member_unreachable')
    .map(({ kind, subject, text, since }) => (
      <Alert key={`${kind} ${subject}`} kind="warn" title={text}>
        Detected <Timestamp at={since} />
      </Alert>
    ));
}
