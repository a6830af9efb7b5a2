import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ApiClient } from '../api/client.ts';
import { useUser } from './permission.tsx';
import { LoadingPage } from './placeholders.tsx';
import { restartInNamespace } from './selected-namespace.ts';
import { listTeams } from './teams.ts';

interface LinkedTaskProps {
  readonly client: ApiClient;
  /** Null if the route names no task. */
  readonly taskId: string | null;
  readonly children: ComponentChildren;
}

/** A link, as in an alert, names no namespace. If its task belongs to another of a person's teams, the page moves there. */
export function LinkedTask({ client, taskId, children }: LinkedTaskProps): ComponentChildren {
  const teams = listTeams(useUser());
  const [searchedId, setSearchedId] = useState<string | null>(null);
  const wantedId = teams.length > 1 ? taskId : null;
  useEffect(() => {
    if (wantedId === null) return;
    const controller = new AbortController();
    void findOtherTeam(client, teams, wantedId, controller.signal).then((team) => {
      if (controller.signal.aborted) return;
      const isRestarting = team !== null && restartInNamespace(team, location.hash);
      if (!isRestarting) setSearchedId(wantedId);
    });
    return () => controller.abort();
  }, [client, wantedId]);
  return wantedId === null || wantedId === searchedId ? children : <LoadingPage title="Task" />;
}

/** Returns the team that has the task, or null if the selected namespace has it or none does. */
async function findOtherTeam(
  client: ApiClient,
  teams: readonly string[],
  taskId: string,
  signal: AbortSignal,
): Promise<string | null> {
  const path = `v1/tasks/${taskId}`;
  const shown = await client.get(path, {}, signal);
  if (shown.ok || shown.problem.code !== 'task_not_found') return null;
  for (const team of teams) {
    const result = await client.inNamespace(team).get(path, {}, signal);
    if (result.ok) return team;
  }
  return null;
}
