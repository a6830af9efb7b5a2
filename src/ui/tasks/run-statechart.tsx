import { useEffect, useState } from 'preact/hooks';
import type { Execution } from '../api/responses.ts';
import { SkeletonLines } from '../components/placeholders.tsx';
import { deriveRunPath } from '../statechart/run-path.ts';

type StatechartModule = typeof import('../statechart/statechart.tsx');

interface RunStatechartProps {
  readonly run: Execution;
  readonly completion: string | null | undefined;
}

/** Shows the path of a run through the execution machine. The charts are loaded on demand, because of their size. */
export function RunStatechart({ run, completion }: RunStatechartProps) {
  const [module, setModule] = useState<StatechartModule | 'loading' | 'failed'>('loading');
  useEffect(() => {
    import('../statechart/statechart.tsx').then(setModule, () => setModule('failed'));
  }, []);
  if (module === 'loading') return <SkeletonLines lines={6} />;
  if (module === 'failed') return <p class="card-body quiet">The statechart could not be loaded. Reload the page.</p>;
  const { current, path } = deriveRunPath(run, completion);
  return <module.Statechart machine="execution" current={current} path={path} />;
}
