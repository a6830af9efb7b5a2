import { CalendarPlus, Gauge, type LucideIcon, Plug, Power, Snail, Unplug } from 'lucide-preact';
import { Button } from '../components/button.tsx';
import { formatEntry } from '../debugger/narration/entry-describer.ts';
import { NodeHeader } from '../debugger/narration/node-header.tsx';
import { getNodeStyle } from '../debugger/narration/node-labels.ts';
import type { SandboxNode } from './sandbox.ts';
import type { SandboxActionKind } from './scenario.ts';

interface NodeCardProps {
  readonly status: SandboxNode;
  readonly onAction: (action: SandboxActionKind) => void;
}

const VISIBLE_ENTRIES_MAX = 4;

const ACTION_BUTTONS: Readonly<Record<SandboxActionKind, readonly [icon: LucideIcon, text: string]>> = {
  stop: [Power, 'Stop this node'],
  start: [Power, 'Start this node'],
  cut: [Unplug, 'Cut its network'],
  reconnect: [Plug, 'Reconnect'],
  slow: [Snail, 'Slow its disk'],
  restoreDisk: [Gauge, 'Restore its disk'],
  task: [CalendarPlus, 'Create a task'],
  schedule: [CalendarPlus, 'Create a task'],
};

/** Shows one sandbox node: its role, the log on its disk, and the buttons that act on it. */
export function NodeCard({ status, onAction }: NodeCardProps) {
  const { node, role, isCutOff, isSlow, log } = status;
  const isOff = role === null;
  const button = (action: SandboxActionKind, label?: string, disabled = false) => {
    const [Icon, text] = ACTION_BUTTONS[action];
    return (
      <Button disabled={disabled} label={label ?? `${text}, ${node}`} onClick={() => onAction(action)}>
        <Icon size={13} aria-hidden="true" />
        {text}
      </Button>
    );
  };
  return (
    <section class={`node look-${getNodeStyle(status)}`} aria-labelledby={`node-${node}`} data-node={node}>
      <NodeHeader status={status} />
      <p class="node-disk small quiet">
        <span class="node-disk-label">Log</span>
        {log.length === 0 ? <span>empty</span> : null}
        {log.length > VISIBLE_ENTRIES_MAX ? <span>…</span> : null}
        {log.slice(-VISIBLE_ENTRIES_MAX).map((entry, at) => (
          <span key={at} class="node-task" title={formatEntry(entry)}>
            {entry.kind === 'task' ? entry.task : entry.kind}
          </span>
        ))}
      </p>
      <div class="node-buttons">
        {button(isOff ? 'start' : 'stop')}
        {button(isCutOff ? 'reconnect' : 'cut')}
        {button(isSlow ? 'restoreDisk' : 'slow')}
        {button('schedule', `Create a task on ${node}`, isOff)}
      </div>
    </section>
  );
}
