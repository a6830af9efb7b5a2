import { HEALTHY, type TaskHealth } from '../../tasks/health/health.ts';

const toInstant = (ms: number | null): string | null => (ms === null ? null : new Date(ms).toISOString());

function serializeMembers({ state, sinceMs, problems: [problem] }: TaskHealth): string {
  const cause = problem && { kind: problem.cause.kind, name: problem.cause.limit ?? problem.cause.target };
  const members = { health: state, health_since: toInstant(sinceMs), health_cause: cause ?? null };
  return `,${JSON.stringify(members).slice(1, -1)}`;
}

const HEALTHY_MEMBERS = serializeMembers(HEALTHY);

/** Serializes the health fields of a task, with a leading comma. */
export const serializeHealthFields = (health: TaskHealth): string =>
  health === HEALTHY ? HEALTHY_MEMBERS : serializeMembers(health);
