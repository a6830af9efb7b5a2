import type { ComponentChildren } from 'preact';
import type { StepRecord, TracedMessage } from '../../trace/format.ts';
import { replayMatchesTrace, replayRoleMachine } from '../../trace/role-replay.ts';
import type { TraceIndex } from '../../trace/trace-index.ts';
import type { Debugger } from './debugger.ts';
import { diffFields } from './differences.ts';
import { formatTraceTime } from './timestamps.ts';

/** Shows the selected line: the role machine's transitions, the state changes, and the messages received and sent. */
export function TraceRecordDetail({ debug, trace }: { readonly debug: Debugger; readonly trace: TraceIndex }) {
  const line = trace.line(debug.lineIndex);
  if (line === undefined) return null;
  return (
    <section class="card detail" aria-label="Line details">
      <div class="trace-head">
        <h2>{line.node ?? 'Simulator'}</h2>
        <span class="quiet small number">{formatTraceTime(trace, line.atMs)}</span>
      </div>
      {line.what === 'step' ? (
        <Step line={line} before={stepBefore(trace, line, debug.lineIndex)} />
      ) : (
        <dl class="debug-facts">
          {Object.entries(line)
            .filter(([name]) => !['what', 'line', 'atMs', 'node'].includes(name))
            .map(([name, value]) => (
              <DetailField key={name} name={name}>
                {typeof value === 'object' ? JSON.stringify(value) : String(value)}
              </DetailField>
            ))}
        </dl>
      )}
    </section>
  );
}

const stepBefore = (trace: TraceIndex, { node }: StepRecord, lineIndex: number): StepRecord | null =>
  trace.stepAt(node, lineIndex - 1);

function Step({ line, before }: { readonly line: StepRecord; readonly before: StepRecord | null }) {
  const moves = replayRoleMachine(line).filter(({ event }) => event.type !== 'PROPOSED' && event.type !== 'READ_ASKED');
  const changes = before === null ? [] : diffFields(stateOf(before), stateOf(line));
  return (
    <>
      {moves.length === 0 ? null : (
        <DetailSection title="Role machine">
          <ol class="moves">
            {moves.map(({ event, from, to, actions, refused }, at) => {
              const { type, ...payload } = event;
              return (
                // An event may occur twice in a step, so the position is part of the key. The order never changes.
                <li key={at} class={refused === null ? undefined : 'move-no'}>
                  <code>{type}</code>
                  {Object.keys(payload).length === 0 ? '' : <span class="quiet"> {JSON.stringify(payload)}</span>}
                  <div>{from.role === to.role ? `stays ${to.role}` : `${from.role} → ${to.role}`}</div>
                  {actions.length === 0 ? null : <div class="quiet">then {actions.join(', ')}</div>}
                  {refused === null ? null : <div class="move-why">{refused}</div>}
                </li>
              );
            })}
          </ol>
          {replayMatchesTrace(line) ? null : (
            <p class="move-why">
              With the same events, the machine in this page ends in another state. The trace was written by another
              version of xcron.
            </p>
          )}
        </DetailSection>
      )}
      <DetailSection title={before === null ? 'State' : 'Changes'}>
        {before !== null && changes.length === 0 ? <p class="quiet">No change in the state of the node.</p> : null}
        <dl class="debug-facts">
          {before === null
            ? Object.entries(stateOf(line)).map(([name, value]) => (
                <DetailField key={name} name={name}>
                  {formatValue(value)}
                </DetailField>
              ))
            : changes.map(({ name, from, to }) => (
                <DetailField key={name} name={name}>
                  <del>{formatValue(from)}</del> <ins>{formatValue(to)}</ins>
                </DetailField>
              ))}
        </dl>
      </DetailSection>
      <Messages title="Received" arrow="from" messages={line.got} />
      <Messages title="Sent" arrow="to" messages={line.sent} />
      {line.refused === undefined ? null : (
        <DetailSection title="Rejected entries">
          <ul class="plain">
            {line.refused.map(({ index, pair, failed }) => (
              <li key={`${index}/${pair}`} class="move-why">
                Entry {index}, decision {pair + 1}: {JSON.stringify(failed)}
              </li>
            ))}
          </ul>
        </DetailSection>
      )}
      {line.also === undefined ? null : (
        <details class="part">
          <summary>All other inputs and outputs</summary>
          <pre class="small">{line.also.map((one) => JSON.stringify(one)).join('\n')}</pre>
        </details>
      )}
    </>
  );
}

function stateOf({
  role,
  term,
  vote,
  leader,
  last,
  commit,
  applied,
  peers,
}: StepRecord): Readonly<Record<string, unknown>> {
  const flat: Record<string, unknown> = { role, term, vote, leader, last, commit, applied };
  for (const [peer, { state, match, next, inFlight }] of Object.entries(peers ?? {})) {
    flat[`${peer}`] = `${state}, match ${match}, next ${next}, ${inFlight} in flight`;
  }
  return flat;
}

const formatValue = (value: unknown): string => (value === null || value === undefined ? 'none' : String(value));

function Messages(props: { readonly title: string; readonly arrow: string; readonly messages: StepRecord['got'] }) {
  const { title, arrow, messages } = props;
  if (messages === undefined) return null;
  return (
    <DetailSection title={title}>
      <ul class="plain">
        {messages.map((message) => (
          <li key={keyOf(message)}>
            <code>{message.kind}</code> {arrow} <strong>{message.peer}</strong>, term {message.term}
            <span class="quiet"> {formatMessageFields(message.says)}</span>
          </li>
        ))}
      </ul>
    </DetailSection>
  );
}

const keyOf = (message: TracedMessage): string => JSON.stringify(message);

const formatMessageFields = (says: TracedMessage['says']): string =>
  Object.entries(says)
    .map(([name, value]) => `${name} ${String(value)}`)
    .join(', ');

export function DetailSection({ title, children }: { readonly title: string; readonly children: ComponentChildren }) {
  return (
    <div class="part">
      <h3>{title}</h3>
      {children}
    </div>
  );
}

export function DetailField({ name, children }: { readonly name: string; readonly children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}
