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

const ACTION_ICONS: Readonly<Record<SandboxActionKind, LucideIcon>> = {
  stop: Power,
  start: Power,
  cut: Unplug,
  reconnect: Plug,
  slow: Snail,
  restoreDisk: Gauge,
  task: CalendarPlus,
  schedule: CalendarPlus,
};

/** Shows one sandbox node: its role, the log on its disk, and the buttons that act on it. */
export function NodeCard({ status, onAction }: NodeCardProps) {
  const { node, role, isCutOff, isSlow, log } = status;
  const isOff = role === null;
  const button = (action: SandboxActionKind, text: string, label: string, disabled = false) => {
    const Icon = ACTION_ICONS[action];
    return (
      <Button disabled={disabled} label={label} onClick={() => onAction(action)}>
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
        {isOff
          ? button('start', 'Start this node', `Start this node, ${node}`)
          : button('stop', 'Stop this node', `Stop this node, ${node}`)}
        {isCutOff
          ? button('reconnect', 'Reconnect', `Reconnect, ${node}`)
          : button('cut', 'Cut its network', `Cut its network, ${node}`)}
        {isSlow
          ? button('restoreDisk', 'Restore its disk', `Restore its disk, ${node}`)
          : button('slow', 'Slow its disk', `Slow its disk, ${node}`)}
        {button('schedule', 'Create a task', `Create a task on ${node}`, isOff)}
      </div>
    </section>
  );
}
