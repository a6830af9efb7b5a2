import { printDuration } from '../../duration.ts';
import { translateDayFields } from '../../schedule/elsewhere.ts';
import { RETRY_ATTEMPTS_MAX, TIMEOUT_MAX_MS } from '../../tasks/limits.ts';
import { member, text } from '../client/task-answer.ts';
import { type Manifest, readManifests } from '../manifests.ts';
import { listed } from '../terminal.ts';
import { commandIn, type Entry, type ImportFile, type Refused, type Unused } from './import-entry.ts';

const OVERLAP: Readonly<Record<string, string>> = { Forbid: 'skip', Replace: 'replace' };
/** Signs of a Helm chart. No command of a container has them. */
const HELM =
  /\{\{-?\s*(?:\.(?:Values|Release|Chart|Template|Files|Capabilities)\b|(?:include|if|range|with|define|template|toYaml|tpl|end)\b|\/\*)/;

/** Reads the CronJobs among manifests of Kubernetes, in YAML or JSON. */
export function readCronJobs(given: string): ImportFile {
  const entries: Entry[] = [];
  const refused: Refused[] = [];
  const unused: Unused[] = [];
  const others = new Set<string>();
  const file = { kind: 'cronjob', system: 'kubernetes', entries, refused, unused } as const;
  const helm = HELM.exec(given);
  if (helm !== null) {
    const line = given.slice(0, helm.index).split('\n').length;
    const reason = 'this is a template of Helm: import what "helm template" makes of it';
    return { ...file, refused: [{ line, reason }], notes: [] };
  }
  const read = readManifests(given);
  if (!read.ok) return { ...file, refused: [{ line: read.error.line, reason: read.error.what }], notes: [] };
  for (const manifest of read.value) {
    const kind = text(manifest.value, 'kind').trim();
    if (kind === 'CronJob') {
      const entry = entryOf(manifest, unused);
      if ('reason' in entry) refused.push(entry);
      else entries.push(entry);
    } else if (kind !== '') others.add(kind);
  }
  const notes = others.size === 0 ? [] : [`Passed over, because only CronJobs become tasks: ${listed([...others])}`];
  return { ...file, notes };
}

function entryOf({ value, lineOf }: Manifest, unused: Unused[]): Entry | Refused {
  const metadata = member(value, 'metadata');
  const spec = member(value, 'spec');
  const job = member(member(spec, 'jobTemplate'), 'spec');
  const containers = member(member(member(job, 'template'), 'spec'), 'containers');
  const container: unknown = Array.isArray(containers) ? containers[0] : undefined;
  const line = lineOf('spec', 'schedule');
  const schedule = member(spec, 'schedule');
  const name = text(metadata, 'name');
  if (typeof schedule !== 'string' || name === '') {
    const missing = name === '' ? 'metadata.name' : 'spec.schedule';
    const reason = `the CronJob has no ${missing}. If this is a part for Kustomize, import what "kubectl kustomize" makes of it`;
    return { line, reason };
  }
  const body = {
    ...{ name, namespace: text(metadata, 'namespace') || undefined, image: text(container, 'image') || undefined },
    ...{ command: member(container, 'command'), args: member(container, 'args') },
  };
  const seconds = (from: unknown, field: string): number | null => {
    const number = Number(member(from, field) ?? Number.NaN);
    return number > 0 ? number : null;
  };
  const deadlineSec = seconds(job, 'activeDeadlineSeconds');
  const backoff = Number(member(job, 'backoffLimit') ?? Number.NaN);
  if (seconds(spec, 'startingDeadlineSeconds') !== null) {
    const reason =
      'a missed run is made up for, however late. give_up_after would limit that, and how long a run takes';
    unused.push({ line: lineOf('spec', 'startingDeadlineSeconds'), name: 'startingDeadlineSeconds', reason });
  }
  if (deadlineSec !== null && deadlineSec * 1_000 > TIMEOUT_MAX_MS) {
    const reason = `an answer is awaited for ${printDuration(TIMEOUT_MAX_MS)} at most. Longer jobs report their end, with completion: report`;
    const at = lineOf('spec', 'jobTemplate', 'spec', 'activeDeadlineSeconds');
    unused.push({ line: at, name: 'activeDeadlineSeconds', reason });
  }
  const command = commandIn(body);
  return {
    ...{ line, timezone: text(spec, 'timeZone') || null, body },
    job: { schedule: translateDayFields('kubernetes', schedule.trim()), command },
    fields: {
      overlap: OVERLAP[text(spec, 'concurrencyPolicy')] ?? 'allow',
      retry: backoff >= 0 ? { attempts: Math.min(backoff + 1, RETRY_ATTEMPTS_MAX) } : undefined,
      timeout: deadlineSec === null ? undefined : printDuration(Math.min(deadlineSec * 1_000, TIMEOUT_MAX_MS)),
    },
    isPaused: member(spec, 'suspend') === true,
  };
}
