import { isNamespace, NAMESPACE_FORMAT_MESSAGE } from '../../api/http/namespaces.ts';
import { isRecord } from '../../lib/base/is-record.ts';
import { escapeControlCharacters } from '../../lib/text/untrusted-text.ts';
import { qualifyCalendarName } from '../../schedule/calendars/calendars.ts';
import { CALENDAR_NAME_PATTERN } from '../../tasks/fields/field-codecs.ts';
import { hasMask, maskUrlCredentials } from '../../tasks/notifications/masked-definition.ts';
import type { ApiClient, ApiFailure, ApiRequest } from '../client/api-client.ts';
import type { ReceivedFrom } from '../client/received.ts';
import type { FieldDiff } from './diff.ts';
import type { OperationSectionName } from './section-names.ts';
import { OPERATION_SECTIONS, type OperationSection, parseSectionEntry } from './sections.ts';
import type { FileSection, JsonObject } from './task-files.ts';

/** Compares the calendars and settings of an installation file with those on the node. Nothing is written here. */

export interface SettingChange {
  readonly section: string;
  /** Such as `limit mail`. */
  readonly title: string;
  readonly result: 'created' | 'changed' | 'unchanged';
  readonly fields: readonly FieldDiff[];
  readonly movedRuns?: ReceivedFrom<'setCalendar'>['moved_runs'];
  readonly warnings?: readonly string[] | undefined;
  readonly namespace: string | null;
  readonly request: ApiRequest<'setCalendar' | OperationSection['route']>;
  /** A new or lower task quota is written last, because a namespace may hold more tasks than its quota allows. */
  readonly followsTasks: boolean;
}

/** The `assume` field of a bulk dry run: what the tasks depend on, and the node does not have yet. */
export interface Assumptions {
  readonly calendars: JsonObject[];
  readonly limits: string[];
}

export interface SettingsPlan {
  readonly ok: true;
  readonly changes: SettingChange[];
  readonly assume: Assumptions;
  /** The task quotas that are written before the tasks, by namespace. */
  readonly raisedQuotas: Map<string, number>;
  readonly problems: string[];
}

export async function planSettings(
  client: ApiClient,
  sections: readonly FileSection[],
): Promise<SettingsPlan | ApiFailure> {
  const assume = { calendars: [], limits: [] };
  const plan: SettingsPlan = { ok: true, changes: [], assume, raisedQuotas: new Map(), problems: [] };
  // A token of one namespace can apply its calendars, but cannot read the installation.
  const current = sections.some(({ name }) => name !== 'calendars')
    ? await client.send({ route: 'readInstallation', method: 'GET', path: '/v1/installation', expectedField: 'limits' })
    : null;
  if (current?.ok === false) return current;
  const locations = new Map<string, string>();
  for (const { file, name, value } of sections) {
    const isList = name !== 'retention';
    if (isList !== Array.isArray(value)) {
      plan.problems.push(`${file}: "${name}" must be ${isList ? 'a list' : 'an object'}`);
      continue;
    }
    for (const [index, entry] of [value].flat().entries()) {
      const location = `${file}: ${name}${isList ? `, entry ${index + 1}` : ''}`;
      let planned: SettingChange | ApiFailure | string = 'must be an object';
      if (isRecord(entry))
        planned =
          name === 'calendars'
            ? await planCalendar(client, entry, plan.assume)
            : planOperation(name as OperationSectionName, entry, current?.json ?? {}, plan);
      if (typeof planned === 'string') plan.problems.push(`${location}: ${escapeControlCharacters(planned)}`);
      else if ('ok' in planned) return planned;
      else {
        const first = locations.get(planned.title);
        if (first !== undefined) plan.problems.push(`${location}: ${planned.title} is also defined at ${first}`);
        locations.set(planned.title, location);
        plan.changes.push(planned);
      }
    }
  }
  return plan;
}

function planOperation(
  name: OperationSectionName,
  entry: JsonObject,
  installation: ReceivedFrom<'readInstallation'>,
  { assume, raisedQuotas }: SettingsPlan,
): SettingChange | string {
  const section = OPERATION_SECTIONS[name];
  const { label, operation, route, idField, valueFields } = section;
  const parsed = parseSectionEntry(section, entry);
  if (!parsed.ok) return parsed.error;
  const id = idField === null ? '' : String(parsed.value[idField]);
  const storedEntries: readonly JsonObject[] =
    name === 'retention'
      ? [{ ...installation.retention, ...installation.extended_retention }]
      : (installation[name] ?? []);
  const stored = storedEntries.find((one) => idField === null || one[idField] === id);
  // Only a viewer reads a mask, and a viewer cannot write.
  const isMasked = hasMask(String(stored?.health_check));
  const wanted: JsonObject = isMasked
    ? { health_check: maskUrlCredentials(String(parsed.value.health_check)) }
    : parsed.value;
  const fields = valueFields
    // The size limit belongs to the disks of a cluster, so a file without one leaves it unchanged.
    .filter((field) => field !== 'size' || wanted.size !== undefined)
    .map((field) => ({ field, before: String(stored?.[field] ?? '-'), after: String(wanted[field] ?? '-') }))
    .filter(({ before, after }) => before !== after);
  if (name === 'limits') assume.limits.push(id);
  const quota = Number(wanted.tasks ?? Infinity);
  const followsTasks = name === 'quotas' && quota < Number(stored?.tasks ?? Infinity);
  if (name === 'quotas' && !followsTasks) raisedQuotas.set(id, quota);
  // An omitted setting would keep its value.
  const cleared = name === 'retention' ? Object.fromEntries(fields.map(({ field }) => [field, null])) : {};
  // Sending an unchanged `auto` would compute the limit again.
  const body = JSON.stringify({ ...cleared, ...wanted, ...(wanted.size === stored?.size && { size: undefined }) });
  const difference = stored === undefined ? 'created' : 'changed';
  return {
    section: name,
    title: escapeControlCharacters(`${label} ${id}`.trim()),
    result: fields.length === 0 ? 'unchanged' : difference,
    fields,
    warnings: isMasked ? ['a value of its query is masked for your token, and was not compared'] : undefined,
    namespace: null,
    request: { route, method: 'POST', path: `/v1/cluster/${operation}`, body },
    followsTasks,
  };
}

const CALENDAR_FIELDS = ['name', 'namespace', 'days', 'workdays', 'events'];

async function planCalendar(
  root: ApiClient,
  entry: JsonObject,
  assume: Assumptions,
): Promise<SettingChange | ApiFailure | string> {
  const fileNamespace = root.namespace;
  const unknown = Object.keys(entry).find((field) => !CALENDAR_FIELDS.includes(field));
  if (unknown !== undefined) return `"${unknown}" is not a known field; allowed: ${CALENDAR_FIELDS.join(', ')}`;
  const { name, namespace = fileNamespace, ...content } = entry;
  if (typeof name !== 'string' || !new RegExp(CALENDAR_NAME_PATTERN).test(name))
    return 'name must begin with a letter, and have up to 63 more letters, digits, . - _';
  if (namespace !== null && (typeof namespace !== 'string' || !isNamespace(namespace)))
    return `namespace ${NAMESPACE_FORMAT_MESSAGE}`;
  if (fileNamespace !== null && namespace !== fileNamespace)
    return `the calendar is not in the namespace ${fileNamespace}, which was selected for the file`;
  const notList = Object.keys(content).find((field) => !Array.isArray(content[field]));
  if (notList !== undefined) return `${notList} must be a list`;
  const client = root.withNamespace(namespace);
  const path = `/v1/calendars/${name}`;
  const body = JSON.stringify(content);
  const request = { route: 'setCalendar', method: 'PUT', path: `${path}?keep_past=true`, body } as const;
  const dryRun = await client.send({ ...request, path: `${request.path}&dry_run=true`, expectedField: 'changed' });
  // The line in the message refers to the request body, not to the file.
  if (!dryRun.ok) return dryRun.code === 'validation_failed' ? dryRun.message.replaceAll(' in line 1', '') : dryRun;
  const title = `calendar ${qualifyCalendarName(namespace ?? undefined, name)}`;
  const { changed, days = [], workdays = [], moved_runs, warnings } = dryRun.json;
  const change = { section: 'calendars', title, fields: [], warnings, namespace, request, followsTasks: false };
  if (!changed) return { ...change, result: 'unchanged' };
  const stored = await client.send({ route: 'getCalendar', method: 'GET', path, expectedField: 'days' });
  if (!stored.ok && stored.code !== 'calendar_not_found') return stored;
  assume.calendars.push({ name, ...(namespace === null ? {} : { namespace }), days, workdays });
  // Without a calendar of its own, a namespace gets the global one of that name.
  const exists = stored.ok && stored.json.namespace === namespace;
  return { ...change, result: exists ? 'changed' : 'created', movedRuns: moved_runs };
}
