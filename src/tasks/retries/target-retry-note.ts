/** The runs that the retry of a target does not send (`mayExpediteRetry`, `earliestRetryMs`), for the CLI and the dashboard. */
export const TARGET_RETRY_NOTE =
  "This does not shorten a Retry-After, a task's own backoff, or the wait before a run's last attempt. " +
  'To send such a run now, use "xcron task retry ID RUN".';
