import type { ApiClient } from '../api/client.ts';
import { Alert } from '../components/alert.tsx';
import type { Debugger } from './debugger.ts';
import { Replay } from './replay-view.tsx';
import { TraceView } from './trace-view.tsx';
import type { ReplayState } from './use-trace-source.ts';

interface OpenTraceProps {
  readonly client: ApiClient;
  readonly debug: Debugger;
  /** Null unless the URL selects a historical trace, which is also narrated. */
  readonly past: ReplayState | null;
}

export function OpenTrace({ client, debug: { trace, source, openCount }, past }: OpenTraceProps) {
  if (past === 'reading') return <p class="quiet">Loading the trace from the nodes …</p>;
  if (past !== null && !('lines' in past))
    return (
      <Alert kind="bad" title={past.title}>
        {past.detail}
      </Alert>
    );
  if (past?.lines.length === 0 || trace === null) return past && <Replay past={past} />;
  return (
    <TraceView
      key={openCount}
      client={source === 'file' ? undefined : client}
      trace={trace}
      renderReplay={past === null ? undefined : (selectLine) => <Replay past={past} onSelect={selectLine} />}
    />
  );
}
