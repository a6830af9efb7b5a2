import { getField } from '../client/task-responses.ts';
import { toPrintable, truncateText } from '../terminal.ts';

const SHOWN_CHARS_MAX = 200;

/**
 * Returns an error message that names the kind of a Kubernetes manifest and suggests what to do with it. Returns null
 * if the value is not a manifest.
 */
export function describeKubernetesManifest(manifest: unknown): string | null {
  const kind = getField(manifest, 'kind');
  if (typeof getField(manifest, 'apiVersion') !== 'string' || typeof kind !== 'string') return null;
  return kind === 'CronJob'
    ? 'this is a Kubernetes CronJob: "xcron task import" converts it to a task'
    : `this is a Kubernetes ${toPrintable(truncateText(kind, SHOWN_CHARS_MAX))}, not a task: remove it from the file`;
}
