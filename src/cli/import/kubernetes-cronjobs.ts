import { serializeDuration } from '../../duration.ts';
import { translateDayFields } from '../../schedule/dialect-differences.ts';
import { ATTEMPT_TIMEOUT_MAX_MS, RETRY_ATTEMPTS_MAX } from '../../tasks/limits.ts';
import { getJsonField, getStringField } from '../client/task-responses.ts';
import { type KubernetesManifest, parseKubernetesManifests } from '../kubernetes-manifests.ts';
import { formatNameList } from '../terminal.ts';
import {
  extractImportedCommand,
  type ImportEntry,
  type ImportFile,
  type RejectedEntry,
  type UnusedSetting,
} from './import-entry.ts';

const OVERLAP_BY_CONCURRENCY_POLICY: Readonly<Record<string, string>> = { Forbid: 'skip', Replace: 'replace' };
/** Matches Helm template syntax, which does not occur in container commands. */
const HELM_TEMPLATE =
  /\{\{-?\s*(?:\.(?:Values|Release|Chart|Template|Files|Capabilities)\b|(?:include|if|range|with|define|template|toYaml|tpl|end)\b|\/\*)/;

/** Extracts the CronJobs from Kubernetes manifests in YAML or JSON. */
export function parseCronJobs(source: string): ImportFile {
  const entries: ImportEntry[] = [];
  const refused: RejectedEntry[] = [];
  const unused: UnusedSetting[] = [];
  const skippedKinds = new Set<string>();
  const file = { kind: 'cronjob', system: 'kubernetes', entries, refused, unused } as const;
  const helm = HELM_TEMPLATE.exec(source);
  if (helm !== null) {
    const line = source.slice(0, helm.index).split('\n').length;
    const reason = 'this is a Helm template: import the output of "helm template"';
    return { ...file, refused: [{ line, reason }], notes: [] };
  }
  const read = parseKubernetesManifests(source);
  if (!read.ok) return { ...file, refused: [{ line: read.error.line, reason: read.error.message }], notes: [] };
  for (const manifest of read.value) {
    const kind = getStringField(manifest.value, 'kind').trim();
    if (kind === 'CronJob') {
      const entry = toImportEntry(manifest, unused);
      if ('reason' in entry) refused.push(entry);
      else entries.push(entry);
    } else if (kind !== '') skippedKinds.add(kind);
  }
  const notes =
    skippedKinds.size === 0
      ? []
      : [`Skipped, because only CronJobs become tasks: ${formatNameList([...skippedKinds])}`];
  return { ...file, notes };
}

function toImportEntry({ value, lineOf }: KubernetesManifest, unused: UnusedSetting[]): ImportEntry | RejectedEntry {
  const metadata = getJsonField(value, 'metadata');
  const spec = getJsonField(value, 'spec');
  const job = getJsonField(getJsonField(spec, 'jobTemplate'), 'spec');
  const containers = getJsonField(getJsonField(getJsonField(job, 'template'), 'spec'), 'containers');
  const container: unknown = Array.isArray(containers) ? containers[0] : undefined;
  const line = lineOf('spec', 'schedule');
  const schedule = getJsonField(spec, 'schedule');
  const name = getStringField(metadata, 'name');
  if (typeof schedule !== 'string' || name === '') {
    const missing = name === '' ? 'metadata.name' : 'spec.schedule';
    const reason = `the CronJob has no ${missing}. If this is a Kustomize patch, import the output of "kubectl kustomize"`;
    return { line, reason };
  }
  const body = {
    ...{
      name,
      namespace: getStringField(metadata, 'namespace') || undefined,
      image: getStringField(container, 'image') || undefined,
    },
    ...{ command: getJsonField(container, 'command'), args: getJsonField(container, 'args') },
  };
  const readSeconds = (from: unknown, field: string): number | null => {
    const number = Number(getJsonField(from, field) ?? Number.NaN);
    return number > 0 ? number : null;
  };
  const deadlineSec = readSeconds(job, 'activeDeadlineSeconds');
  const backoff = Number(getJsonField(job, 'backoffLimit') ?? Number.NaN);
  if (readSeconds(spec, 'startingDeadlineSeconds') !== null) {
    const reason =
      'xcron catches up on a missed run, however late it is. give_up_after would limit that delay, but also the duration of a run';
    unused.push({ line: lineOf('spec', 'startingDeadlineSeconds'), name: 'startingDeadlineSeconds', reason });
  }
  if (deadlineSec !== null && deadlineSec * 1_000 > ATTEMPT_TIMEOUT_MAX_MS) {
    const reason = `xcron waits for a response for ${serializeDuration(ATTEMPT_TIMEOUT_MAX_MS)} at most. For longer jobs, set completion: report and have the job report its completion`;
    const at = lineOf('spec', 'jobTemplate', 'spec', 'activeDeadlineSeconds');
    unused.push({ line: at, name: 'activeDeadlineSeconds', reason });
  }
  const command = extractImportedCommand(body);
  return {
    ...{ line, timezone: getStringField(spec, 'timeZone') || null, body },
    job: { schedule: translateDayFields('kubernetes', schedule.trim()), command },
    fields: {
      overlap: OVERLAP_BY_CONCURRENCY_POLICY[getStringField(spec, 'concurrencyPolicy')] ?? 'allow',
      retry: backoff >= 0 ? { attempts: Math.min(backoff + 1, RETRY_ATTEMPTS_MAX) } : undefined,
      timeout:
        deadlineSec === null ? undefined : serializeDuration(Math.min(deadlineSec * 1_000, ATTEMPT_TIMEOUT_MAX_MS)),
    },
    isPaused: getJsonField(spec, 'suspend') === true,
  };
}
