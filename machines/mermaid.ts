import type { AnyStateMachine } from 'xstate';
import { iterateTransitions } from './chart.ts';

/**
 * Renders a flat state machine as a Mermaid state diagram. The diagram is derived from the machine definition, so it
 * always matches the code.
 */
export function toMermaid(machine: AnyStateMachine): string {
  const { root } = machine;
  const lines = ['stateDiagram-v2', `  [*] --> ${root.initial.target[0]?.key ?? ''}`];
  for (const state of Object.values(root.states)) {
    // Events with the same target state share one edge.
    const labels = new Map<string, string[]>();
    for (const { event, transition } of iterateTransitions(state)) {
      const target = transition.target?.[0]?.key ?? state.key;
      const guard = nameOf(transition.guard);
      const label = guard === null ? event : `${event} [${guard}]`;
      labels.set(target, [...(labels.get(target) ?? []), label]);
    }
    for (const [target, events] of labels) lines.push(`  ${state.key} --> ${target}: ${events.join(', ')}`);
    if (state.type === 'final') lines.push(`  ${state.key} --> [*]`);
  }
  for (const [event, transitions] of root.transitions) {
    for (const target of transitions[0]?.target ?? [])
      lines.push(`  note left of ${target.key}: from any state, on ${event}`);
  }
  return lines.join('\n');
}

function nameOf(guard: unknown): string | null {
  if (typeof guard === 'string') return guard;
  if (typeof guard === 'object' && guard !== null && 'type' in guard) return String(guard.type);
  return null;
}

/** Renders `docs/contributing/state-machines.md`: a diagram and a table of state descriptions for each machine. */
export function renderMachinesPage(machines: Readonly<Record<string, AnyStateMachine>>): string {
  const sections = [
    '# State machines',
    '',
    'These diagrams are generated from the state machines that the nodes run (`machines/`). [Decision 0004](../decisions/0004-attempt-actors.md) lists the steps of an attempt that are outside them.',
    '',
  ];
  for (const [name, machine] of Object.entries(machines)) {
    sections.push(`## ${name}`, '', '```mermaid', toMermaid(machine), '```', '');
    const described = Object.values(machine.root.states).filter((state) => state.description !== undefined);
    if (described.length > 0) {
      sections.push(
        '| state | meaning |',
        '|---|---|',
        ...described.map((state) => `| ${state.key} | ${state.description} |`),
        '',
      );
    }
  }
  return sections.join('\n');
}

const DIAGRAM_PATTERN = /(<!-- diagram:([a-z-]+) -->\n)```mermaid\n[\s\S]*?```\n/g;

/** Regenerates the diagrams in a Markdown page. The page marks each diagram with `<!-- diagram:NAME -->`. */
export const updateDiagrams = (page: string, machines: Readonly<Record<string, AnyStateMachine>>): string =>
  page.replace(DIAGRAM_PATTERN, (match, marker: string, name: string) => {
    const machine = machines[name];
    return machine === undefined ? match : `${marker}\`\`\`mermaid\n${toMermaid(machine)}\n\`\`\`\n`;
  });
