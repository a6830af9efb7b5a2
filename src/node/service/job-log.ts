import { type ExposedSecrets, redactSecrets, TRUNCATION_MARK } from '../../tasks/callbacks/redact-secrets.ts';
import { JOB_LOG_BYTES_MAX } from '../../tasks/limits.ts';
import { truncateToBytes } from '../delivery/http/responses/response.ts';

/** Drops whole lines from the front, which splits no secret. If the last line alone is too long, it loses its end. */
export function keepLastLines(log: string): string {
  const bytes = Buffer.from(log);
  if (bytes.length <= JOB_LOG_BYTES_MAX) return bytes.toString();
  const start = bytes.indexOf('\n', -JOB_LOG_BYTES_MAX - 1) + 1;
  if (start > 0 && start < bytes.length) return bytes.toString('utf8', start);
  const line = bytes.toString('utf8', bytes.lastIndexOf('\n', -2) + 1);
  return truncateToBytes(line, JOB_LOG_BYTES_MAX - TRUNCATION_MARK.length) + TRUNCATION_MARK;
}

/** Unlike a message, a log keeps its end after any number of marks. A secret's name can be longer than its value. */
export function sanitizeLog(log: string, exposed: ExposedSecrets): string {
  const parts = log.split(TRUNCATION_MARK).map((part) => redactSecrets(part, exposed));
  return keepLastLines(parts.join(TRUNCATION_MARK));
}
