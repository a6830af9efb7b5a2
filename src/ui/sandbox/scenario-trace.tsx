import { useEffect, useRef } from 'preact/hooks';
import { useDebugger } from '../debugger/debugger-page.tsx';
import { TraceView } from '../debugger/trace-view.tsx';
import { isStandaloneFile } from '../page.ts';
import type { Sandbox } from './sandbox.ts';

/** The debugger, with the trace of a sandbox scenario. */
export function ScenarioTrace({ sandbox }: { readonly sandbox: Sandbox }) {
  const debug = useDebugger();
  const shown = useRef<{ sandbox: Sandbox; lines: number } | null>(null);
  const { header, lines } = sandbox;
  const count = lines.length;
  useEffect(() => {
    if (shown.current?.sandbox !== sandbox) {
      debug.watch();
      shown.current = { sandbox, lines: 0 };
    }
    debug.appendLive({ header, lines: lines.slice(shown.current.lines, count) });
    shown.current.lines = count;
  }, [debug, sandbox, header, lines, count]);
  return (
    <div class="debugger stack">
      <p class="quiet">
        This is the <a {...(isStandaloneFile ? {} : { href: './debug' })}>debugger</a>, with the trace of this scenario.
      </p>
      {debug.trace === null ? null : <TraceView key={debug.openCount} trace={debug.trace} />}
    </div>
  );
}
