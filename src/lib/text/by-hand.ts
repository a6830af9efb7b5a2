/** What the command line and the dashboard show in place of the next run of a task with the schedule `@manual`. */
export const BY_HAND = 'by hand';

interface ListedTask {
  readonly state?: string;
  readonly schedule?: string;
  readonly next_at?: string | null;
  readonly open_executions?: number;
}

/** Any other task completes once it has neither a next run nor an open one. That also reveals an inherited `@manual`. */
export const runsByHand = ({ state, schedule = '', next_at, open_executions }: ListedTask): boolean =>
  next_at === null &&
  state !== 'cancelled' &&
  (/@manual\W*$/i.test(schedule) || (state === 'scheduled' && open_executions === 0));
