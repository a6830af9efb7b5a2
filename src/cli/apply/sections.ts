import { ADMIN_OPERATIONS } from '../../api/admin/operations.ts';
import { lazyValidatorCompiler, toFieldErrors } from '../../api/http/requests/schema-validation.ts';
import { invariant } from '../../lib/base/invariant.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import { parseDuration } from '../../lib/text/duration.ts';
import { formatRate, parseRate, RATE_PERIOD_MAX_MS } from '../../tasks/cluster/named-limits.ts';
import {
  mergeRetention,
  toExtendedRetentionJson,
  toRetentionJson,
  validateRetention,
} from '../../tasks/retention/retention-policy.ts';
import { parseSizeLimit } from '../../tasks/retention/size-limit.ts';
import { parseHealthCheckPrefix, parseHealthCheckUrl } from '../../tasks/retries/health-checks.ts';
import type { OperationSectionName } from './section-names.ts';
import type { JsonObject } from './task-files.ts';

/** The sections of an installation file whose entries are the input of an admin operation. */

export interface OperationSection {
  /** What the output calls one entry. */
  readonly label: string;
  readonly operation: string;
  readonly route: 'setLimitCluster' | 'setTargetCluster' | 'setQuotaCluster' | 'setRetentionCluster';
  /** The field that identifies an entry. Null if the section is a single object instead of a list. */
  readonly idField: string | null;
  readonly valueFields: readonly string[];
  /** Converts a valid entry to the form in which the node returns it, so that the two can be compared. */
  readonly normalize: (entry: JsonObject) => Result<JsonObject, string>;
}

export const OPERATION_SECTIONS: Readonly<Record<OperationSectionName, OperationSection>> = {
  limits: {
    label: 'limit',
    operation: 'set-limit',
    route: 'setLimitCluster',
    idField: 'name',
    valueFields: ['concurrency', 'rate'],
    normalize(entry) {
      const rate = parseRate(String(entry.rate));
      if (rate === null) return entry.concurrency == null ? refused('give concurrency or rate') : ok(entry);
      if (rate.perMs > RATE_PERIOD_MAX_MS) return refused('the period of a rate can be at most one hour');
      return ok({ ...entry, rate: formatRate(rate) });
    },
  },
  targets: {
    label: 'target',
    operation: 'set-target',
    route: 'setTargetCluster',
    idField: 'url',
    valueFields: ['concurrency'],
    normalize({ url, concurrency = null }) {
      const parsed = URL.parse(String(url));
      return parsed !== null && parsed.href === `${parsed.origin}/`
        ? ok({ url: parsed.origin, concurrency })
        : refused('url must have only a scheme, a host and a port, such as https://api.example');
    },
  },
  health_checks: {
    label: 'health check',
    operation: 'set-target',
    route: 'setTargetCluster',
    idField: 'url',
    valueFields: ['health_check'],
    normalize({ url, health_check: check }) {
      const prefix = parseHealthCheckPrefix(String(url));
      if (!prefix.ok) return prefix;
      if (typeof check !== 'string') return refused('give health_check, such as /healthz');
      // The node applies its SSRF guard when the entry is written.
      const parsed = parseHealthCheckUrl(check, prefix.value, { validateUrl: () => null });
      return parsed.ok ? ok({ url: prefix.value, health_check: parsed.value }) : parsed;
    },
  },
  quotas: {
    label: 'quota',
    operation: 'set-quota',
    route: 'setQuotaCluster',
    idField: 'namespace',
    valueFields: ['tasks', 'in_flight'],
    normalize: (entry) => ok({ tasks: null, in_flight: null, ...entry }),
  },
  retention: {
    label: 'retention',
    operation: 'set-retention',
    route: 'setRetentionCluster',
    idField: null,
    valueFields: ['runs', 'age', 'dead_letters', 'finished_tasks', 'finished_jobs', 'finished_http_tasks', 'size'],
    normalize(entry) {
      const toMs = (text: unknown) => (text == null ? null : (parseDuration(String(text)) ?? 0));
      const changes = {
        runs: entry.runs == null ? null : Number(entry.runs),
        ageMs: toMs(entry.age),
        deadLettersMs: toMs(entry.dead_letters),
        finishedTasksMs: toMs(entry.finished_tasks),
        finishedJobsMs: toMs(entry.finished_jobs),
        finishedHttpTasksMs: toMs(entry.finished_http_tasks),
        size: typeof entry.size === 'string' ? parseSizeLimit(entry.size) : null,
      };
      const problem = validateRetention(changes);
      if (problem !== null) return refused(problem);
      const settings = mergeRetention(undefined, changes);
      return ok({ ...toRetentionJson(settings), ...toExtendedRetentionJson(settings) });
    },
  },
};

/**
 * Validates an entry with the schema of its operation, and normalizes it. A field that the entry omits gets its default
 * when it is applied.
 */
export function parseSectionEntry(section: OperationSection, entry: JsonObject): Result<JsonObject, string> {
  const { idField, valueFields, operation } = section;
  const allowed = idField === null ? valueFields : [idField, ...valueFields];
  const unknown = Object.keys(entry).find((field) => !allowed.includes(field));
  if (unknown !== undefined) return refused(`"${unknown}" is not a known field; allowed: ${allowed.join(', ')}`);
  const schema = ADMIN_OPERATIONS.find(({ name }) => name === operation)?.input;
  invariant(schema !== undefined, 'I7', `the admin operation ${operation} does not exist`);
  const validate = lazyValidatorCompiler({ schema, method: 'POST', url: `/v1/cluster/${operation}`, httpPart: 'body' });
  const given = omitNulls(entry);
  if (validate(given) === true) return section.normalize(given);
  const errors = toFieldErrors(validate.errors ?? []);
  return refused(errors.map(({ path, message }) => `${path.slice(1)} ${message}`.trim()).join('; '));
}

export const omitNulls = (entry: JsonObject): JsonObject =>
  Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== null));
