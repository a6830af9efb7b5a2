import { byteLength } from '../byte-length.ts';
import { type FieldError, toValidationError, XcronError } from '../errors.ts';
import type { JobDefinition } from './job-definition.ts';

/** The callback body of a job. It includes the job name, because a signature covers the body but not the URL. */
export interface JobEnvelope {
  readonly job: string;
  readonly data?: unknown;
  /** The producer's schema has accepted the payload. */
  readonly validated?: true | undefined;
}

export const isJobEnvelope = (body: unknown): body is JobEnvelope =>
  typeof body === 'object' && body !== null && 'job' in body && typeof body.job === 'string';

export const PAYLOAD_BYTES_MAX = 768 * 1_024;

export function checkPayloadSize({ job, data }: Pick<JobEnvelope, 'job' | 'data'>): void {
  const bytes = byteLength(JSON.stringify(data) ?? '');
  if (bytes <= PAYLOAD_BYTES_MAX) return;
  const message = `has ${bytes} bytes as JSON, and at most ${PAYLOAD_BYTES_MAX} are allowed; pass a reference instead: docs/jobs.md#large-payloads`;
  const problem = { code: 'callback_body_too_large', status: 413, errors: [{ path: '/data', message }] };
  throw new XcronError(`the payload of the job ${job} ${message}`, problem);
}

type ParsedPayload =
  | { readonly isValid: true; readonly data: unknown }
  | { readonly isValid: false; readonly message: string; readonly errors: readonly FieldError[] };

/** Validates a payload against the job's schema, if it has one, and returns the output of the schema. */
export async function parsePayload({ name, input }: JobDefinition, data: unknown): Promise<ParsedPayload> {
  if (input === undefined) return { isValid: true, data };
  const validation = await input['~standard'].validate(data);
  if (validation.issues === undefined) return { isValid: true, data: validation.value };
  const errors = validation.issues.map(({ path = [], message }) => ({
    path: path.map((segment) => `/${String(typeof segment === 'object' ? segment.key : segment)}`).join(''),
    message,
  }));
  return { isValid: false, message: describeInvalidPayload(name, errors), errors };
}

export function describeInvalidPayload(name: string, errors: readonly FieldError[]): string {
  const reasons = errors.map(({ path, message }) => (path === '' ? message : `${path}: ${message}`));
  return `the payload of the job ${name} is invalid: ${reasons.join('; ')}`;
}

/** Returns the output of the schema, and throws if the payload is invalid. */
export async function validatePayload(job: JobDefinition, data: unknown): Promise<unknown> {
  const payload = await parsePayload(job, data);
  if (payload.isValid) return payload.data;
  throw toValidationError(payload.message, payload.errors);
}
