import { hash } from 'node:crypto';
import { Compile, type Validator } from 'typebox/compile';
import type { TLocalizedValidationError } from 'typebox/error';
import { isRecord } from '../../lib/base/is-record.ts';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { CommandId } from '../../tasks/decide/command.ts';
import type { AdminError, AdminInput, AdminOperation, AdminOutcome } from './operation.ts';

/**
 * The JSON wire format of admin operations over NATS. A request is `{"v":1,"request_id":"…", …input}`, and an empty
 * message means version 1 without input. A response is `{"v":1,"node_id":"n1","ok":true,"result":{…}}`, or has
 * `"ok":false` and an error. Requests with the same `request_id` and input are executed once, for as long as the result
 * is retained (COMMAND_RESULT_RETENTION_MS, or the cache of node-operations.ts).
 */

const PROTOCOL_VERSION = 1;
const REQUEST_BYTES_MAX = 64 * 1_024;
const REQUEST_ID_CHARS_MAX = 128;

export interface AdminRequest {
  readonly requestId: CommandId | null;
  readonly input: AdminInput;
}

const validators = new Map<string, Validator>();

export function parseAdminRequest(operation: AdminOperation, data: Uint8Array): Result<AdminRequest, AdminError> {
  const malformed = (detail: string): Result<AdminRequest, AdminError> =>
    refused({ code: 'validation_failed', detail });
  if (data.length > REQUEST_BYTES_MAX) return malformed(`at most ${REQUEST_BYTES_MAX} bytes are allowed`);
  let value: unknown = {};
  try {
    if (data.length > 0) value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(data));
  } catch {
    return malformed('the message is not JSON in UTF-8');
  }
  if (!isRecord(value)) return malformed('the message is not a JSON object');
  const { v = PROTOCOL_VERSION, request_id: requestId, ...input } = value;
  if (v !== PROTOCOL_VERSION)
    return malformed(`"v" is ${JSON.stringify(v)}; this node supports version ${PROTOCOL_VERSION}`);
  if (requestId !== undefined && !isRequestId(requestId)) {
    return malformed(`"request_id" is not a string of 1 to ${REQUEST_ID_CHARS_MAX} visible ASCII characters`);
  }
  const validator = validators.getOrInsertComputed(operation.name, () => Compile(operation.input));
  if (!validator.Check(input)) {
    const [first] = validator.Errors(input);
    return malformed(first === undefined ? 'the input does not match the schema' : formatValidationError(first));
  }
  return ok({ requestId: requestId === undefined ? null : buildCommandId(operation, requestId, input), input });
}

/**
 * Builds the idempotency id of a command, which includes a hash of its input, as it does over HTTP. Otherwise a
 * different request that reuses an id would be reported as done.
 */
function buildCommandId({ name }: AdminOperation, requestId: string, input: AdminInput): CommandId {
  const id = `nats/${name}/${requestId}`;
  const fields = Object.entries(input).toSorted(([a], [b]) => (a < b ? -1 : 1));
  if (fields.length === 0) return id as CommandId;
  return `${id}/${hash('sha256', JSON.stringify(fields), 'base64url')}` as CommandId;
}

/** Formats a schema violation. For an unknown field, the validation library only reports "schema is false". */
const formatValidationError = ({ instancePath, message }: TLocalizedValidationError): string =>
  `${instancePath || '/'} ${message === 'schema is false' ? 'is an unknown field' : message}`;

const isRequestId = (value: unknown): value is string =>
  typeof value === 'string' && value.length <= REQUEST_ID_CHARS_MAX && /^[\x21-\x7e]+$/.test(value);

export function serializeAdminResponse(nodeId: string, outcome: AdminOutcome): string {
  const envelope = { v: PROTOCOL_VERSION, node_id: nodeId, ok: outcome.ok };
  if (outcome.ok) return JSON.stringify({ ...envelope, result: outcome.result });
  const { code, detail, retryAfterMs, taskId } = outcome.error;
  const error = { code, detail, retry_after_ms: retryAfterMs, task_id: taskId ?? undefined };
  return JSON.stringify({ ...envelope, error });
}
