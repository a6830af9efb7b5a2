import { Button } from '../components/button.tsx';
import { describeNodeRole, getNodeStyle } from './node-labels.ts';
import type { SandboxNodeStatus } from './sandbox.ts';
import type { SandboxActionKind } from './scenario.ts';

interface NodeCardProps {
  readonly status: SandboxNodeStatus;
  readonly onAction: (action: SandboxActionKind) => void;
}

const VISIBLE_TASKS_MAX = 4;

/** Shows one sandbox node: its role, the tasks on its disk, and the buttons that act on it. */
export function NodeCard({ status, onAction }: NodeCardProps) {
  const { node, role, isCutOff, isSlow, tasks } = status;
  const isOff = role === null;
  const button = (action: SandboxActionKind, text: string, label: string, disabled = false) => (
    <Button disabled={disabled} label={label} onClick={() => onAction(action)}>
      {text}
    </Button>
  );
  return (
    <section class={`node look-${getNodeStyle(status)}`} aria-labelledby={`node-${node}`} data-node={node}>
      <NodeHeader status={status} />
      <p class="node-disk small quiet">
        {tasks.length === 0 ? 'No tasks yet' : <span class="node-disk-label">On its disk: </span>}
        {tasks.length > VISIBLE_TASKS_MAX ? '… ' : ''}
        {tasks.slice(-VISIBLE_TASKS_MAX).map((task) => (
          <span key={task} class="node-task">
            {task}
          </span>
        ))}
      </p>
      <div class="node-buttons">
        {isOff
          ? button('start', 'Start this node', `Start this node, ${node}`)
          : button('stop', 'Stop this node', `Stop this node, ${node}`)}
        {isCutOff
          ? button('mend', 'Restore its network', `Restore its network, ${node}`)
          : button('cut', 'Cut its network', `Cut its network, ${node}`)}
        {isSlow
          ? button('quicken', 'Restore its disk', `Restore its disk, ${node}`)
          : button('slow', 'Slow its disk', `Slow its disk, ${node}`)}
        {button('task', 'Create a task', `Create a task on ${node}`, isOff)}
      </div>
    </section>
  );
}

export function NodeHeader({ status }: Pick<NodeCardProps, 'status'>) {
  return (
    <div class="node-head">
      <h2 id={`node-${status.node}`}>{status.node}</h2>
      <span class="node-does">{describeNodeRole(status)}</span>
    </div>
  );
}
