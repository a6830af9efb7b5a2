import { getJsonField } from '../client/task-responses.ts';
import { escapeControlCharacters, truncateText } from '../terminal.ts';

const SHOWN_CHARS_MAX = 200;

/**
 * Returns an error message that names the kind of a Kubernetes manifest and suggests what to do with it. Returns null
 * if the value is not a manifest.
 */
export function describeKubernetesManifest(manifest: unknown): string | null {
  const kind = getJsonField(manifest, 'kind');
  if (typeof getJsonField(manifest, 'apiVersion') !== 'string' || typeof kind !== 'string') return null;
  return kind === 'CronJob'
    ? 'this is a Kubernetes CronJob: "xcron task import" converts it to a task'
    : `this is a Kubernetes ${escapeControlCharacters(truncateText(kind, SHOWN_CHARS_MAX))}, not a task: remove it from the file`;
}
