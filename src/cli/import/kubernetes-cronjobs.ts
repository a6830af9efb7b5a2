import { translateDayFields } from '../../schedule/cron/dialect-differences.ts';
import { getJsonField, getStringField } from '../file-fields.ts';
import { type KubernetesManifest, parseKubernetesManifests } from '../kubernetes-manifests.ts';
import { formatNameList } from '../terminal.ts';
import { extractImportedCommand, type ImportEntry, type ImportFile, type RejectedEntry } from './import-entry.ts';
import { isTrue, KUBERNETES_SETTINGS, SCOPES } from './kubernetes-settings.ts';
import { convertSettings, type SettingReport, type SourceSetting } from './setting-table.ts';

/** Matches an action in place of a YAML node, or one that uses an object of Helm. It only explains a syntax error. */
const HELM_ACTION = /(?:^[ \t]*|[:-] )\{\{|\{\{[^}\n]{0,200}\.(?:Values|Release|Chart)\b/m;
const HELM_MESSAGE = 'this is a Helm template: import the output of "helm template"';

/** Whether a scalar field is a template. YAML parses an unquoted `{{ x }}` as a mapping whose key is a mapping. */
const isTemplate = (value: unknown): boolean =>
  typeof value === 'string' ? value.includes('{{') : Object.keys(value ?? {}).some((key) => key.startsWith('{'));

/** Extracts the CronJobs from Kubernetes manifests in YAML or JSON. */
export function parseCronJobs(source: string): ImportFile {
  const entries: ImportEntry[] = [];
  const refused: RejectedEntry[] = [];
  const settings: SettingReport[] = [];
  const skippedKinds = new Set<string>();
  const file = { kind: 'cronjob', system: 'kubernetes', entries, refused, settings } as const;
  const read = parseKubernetesManifests(source);
  if (!read.ok) {
    const action = HELM_ACTION.exec(source);
    const rejection =
      action === null
        ? { line: read.error.line, reason: read.error.message }
        : { line: source.slice(0, action.index).split('\n').length, reason: HELM_MESSAGE };
    return { ...file, refused: [rejection], notes: [] };
  }
  for (const manifest of read.value) {
    const kind = getStringField(manifest.value, 'kind').trim();
    if (kind === 'CronJob') {
      const entry = toImportEntry(manifest, settings);
      if ('reason' in entry) refused.push(entry);
      else entries.push(entry);
    } else if (kind !== '') skippedKinds.add(kind);
    else if (getJsonField(manifest.value, 'spec') !== undefined)
      refused.push({ line: manifest.lineOf('kind'), reason: 'the manifest has no kind: add "kind: CronJob"' });
  }
  const notes =
    skippedKinds.size === 0
      ? []
      : [`Skipped, because only CronJobs become tasks: ${formatNameList([...skippedKinds])}`];
  return { ...file, notes };
}

function toImportEntry(manifest: KubernetesManifest, reports: SettingReport[]): ImportEntry | RejectedEntry {
  const { value, lineOf } = manifest;
  const metadata = getJsonField(value, 'metadata');
  const spec = getJsonField(value, 'spec');
  const job = getJsonField(getJsonField(spec, 'jobTemplate'), 'spec');
  const containers = getJsonField(getJsonField(getJsonField(job, 'template'), 'spec'), 'containers');
  const container: unknown = Array.isArray(containers) ? containers[0] : undefined;
  const line = lineOf('spec', 'schedule');
  const schedule = getJsonField(spec, 'schedule');
  const name = getStringField(metadata, 'name');
  if ([schedule, getJsonField(metadata, 'name'), getJsonField(metadata, 'namespace')].some(isTemplate))
    return { line, reason: HELM_MESSAGE };
  if (typeof schedule !== 'string' || name === '') {
    const missing = name === '' ? 'metadata.name' : 'spec.schedule';
    const reason = `the CronJob has no ${missing}. If this is a Kustomize patch, import the output of "kubectl kustomize"`;
    return { line, reason };
  }
  const body = {
    name,
    namespace: getStringField(metadata, 'namespace') || undefined,
    image: getStringField(container, 'image') || undefined,
    command: getJsonField(container, 'command'),
    args: getJsonField(container, 'args'),
  };
  // Quoted template syntax is an ordinary argument. Unquoted, it is not the text that its author wrote.
  if ([body.command, body.args].flat().some((word) => typeof word !== 'string' && isTemplate(word)))
    return { line, reason: HELM_MESSAGE };
  const command = extractImportedCommand(body);
  const converted = convertSettings(KUBERNETES_SETTINGS, listSettings(manifest), line);
  const [error] = converted.errors;
  if (error !== undefined) return { ...error, command };
  reports.push(...converted.reports);
  return {
    ...{ line, timezone: getStringField(spec, 'timeZone') || null, body, fields: converted.fields },
    job: { schedule: translateDayFields('kubernetes', schedule.trim()), command },
    isPaused: isTrue(getJsonField(spec, 'suspend')),
  };
}

const POD_PATH = ['spec', 'jobTemplate', 'spec', 'template', 'spec'];
/** For each scope, its path and the fields that are not settings. */
const SCOPE_PATHS: readonly (readonly [string, readonly string[], readonly string[]])[] = [
  [SCOPES.root, [], ['apiVersion', 'kind', 'metadata', 'spec']],
  [SCOPES.metadata, ['metadata'], []],
  [SCOPES.cronJob, POD_PATH.slice(0, 1), ['jobTemplate']],
  [SCOPES.jobTemplate, POD_PATH.slice(0, 2), ['spec']],
  [SCOPES.job, POD_PATH.slice(0, 3), ['template']],
  [SCOPES.podTemplate, POD_PATH.slice(0, 4), ['spec']],
  [SCOPES.pod, POD_PATH, ['containers']],
  [SCOPES.container, [...POD_PATH, 'containers', '0'], ['name']],
];

function listSettings({ value: root, lineOf }: KubernetesManifest): readonly SourceSetting[] {
  const readEntries = (path: readonly string[]): readonly (readonly [string, unknown])[] => {
    const parent = path.reduce<unknown>((object, field) => Object(object)[field], root);
    // As in Kubernetes, null selects the default.
    return typeof parent === 'object' ? Object.entries(parent ?? {}).filter(([, value]) => value !== null) : [];
  };
  const settings = SCOPE_PATHS.flatMap(([scope, path, structure]) =>
    readEntries(path)
      .filter(([name]) => !structure.includes(name))
      .map(([name, value]) => ({ line: lineOf(...path, name), scope, name, value })),
  );
  const containersPath = [...POD_PATH, 'containers'];
  const otherContainers = readEntries(containersPath)
    .slice(1)
    .map(([at, value]) => ({
      line: lineOf(...containersPath, at),
      scope: SCOPES.pod,
      name: `containers[${at}]`,
      value,
    }));
  return [...settings, ...otherContainers];
}
