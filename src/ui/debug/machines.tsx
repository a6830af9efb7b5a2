import { useState } from 'preact/hooks';
import { Button } from '../components/button.tsx';
import { MACHINE_NAMES, Statechart } from '../statechart/statechart.tsx';
import type { Debugger } from './debugger.ts';
import { computeHighlight, explainNoHighlight, isNodeMachine } from './highlight.ts';

/** Shows the diagram of one state machine, highlighting its current state and last transition. */
export function StatechartPanel({ debug }: { readonly debug: Debugger }) {
  const [name, setName] = useState('raft-role');
  const [isFitted, setFitted] = useState(true);
  const highlight = computeHighlight(name, debug);
  const explanation =
    highlight.state === null && debug.trace !== null ? explainNoHighlight(name, debug.trace.header, debug) : null;
  const subject = highlight.subject ?? (isNodeMachine(name) ? debug.node : debug.task);
  return (
    <section class="card machines" aria-label="Machines">
      <div class="tabs" role="tablist" aria-label="Machines">
        {MACHINE_NAMES.map((one) => (
          <button
            key={one}
            type="button"
            role="tab"
            id={`tab-${one}`}
            aria-selected={one === name}
            aria-controls="machine"
            tabIndex={one === name ? 0 : -1}
            onClick={() => setName(one)}
            onKeyDown={(event) => {
              const by = event.key === 'ArrowRight' ? 1 : event.key === 'ArrowLeft' ? -1 : 0;
              const to = MACHINE_NAMES[(MACHINE_NAMES.indexOf(one) + by + MACHINE_NAMES.length) % MACHINE_NAMES.length];
              if (by === 0 || to === undefined) return;
              setName(to);
              document.getElementById(`tab-${to}`)?.focus();
            }}
          >
            {one}
          </button>
        ))}
      </div>
      <div class="machine" id="machine" role="tabpanel" aria-labelledby={`tab-${name}`}>
        <div class="machine-said">
          <span>
            {subject === null ? '' : `${subject}: `}
            <strong>{highlight.state ?? 'no data'}</strong>
            {highlight.move === null
              ? ''
              : ` after ${highlight.move.event}${highlight.refused ? ', which was rejected' : ''}`}
          </span>
          <Button kind="plain" pressed={isFitted} onClick={() => setFitted(!isFitted)}>
            Fit
          </Button>
        </div>
        {explanation === null ? null : <p class="quiet small">{explanation}</p>}
        <div class="machine-diagram">
          <Statechart
            machine={name}
            current={highlight.state}
            path={highlight.move === null ? [] : [highlight.move]}
            isRejected={highlight.refused}
            animationKey={highlight.key}
            isFullSize={!isFitted}
          />
        </div>
      </div>
    </section>
  );
}
