import { PAGE_ITEMS_MAX } from '../../http/limits.ts';
import { rawJsonItemsAt } from '../../http/requests/json-body.ts';
import { type ApiClient, type Failure, sendWithRetries } from './api-client.ts';
import { inParallel } from './in-parallel.ts';
import { readPage, text } from './task-answer.ts';

/** The path of a task, by its id or as `key:NAME`. */
export const taskPath = (name: string): string => `/v1/tasks/${encodeURIComponent(name)}`;

export function queryOf(parameters: Readonly<Record<string, string | undefined>>): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value !== undefined) query.set(name, value);
  return query.size === 0 ? '' : `?${query}`;
}

/**
 * Reads a list of tasks to its end. `take` can also have the text of a task, because the parsed one lacks digits of long
 * numbers. Without a namespace, a node lists the tasks of all namespaces, and `takeOther` gets those.
 */
export async function eachTask(
  client: ApiClient,
  filter: Readonly<Record<string, string | undefined>>,
  take: (task: unknown, json: () => string) => void,
  takeOther: (task: unknown) => void = () => {},
): Promise<Failure | null> {
  let cursor: string | undefined;
  do {
    const path = `/v1/tasks${queryOf({ ...filter, limit: String(PAGE_ITEMS_MAX), cursor })}`;
    const answer = await client.send({ method: 'GET', path, tells: 'items' });
    if (!answer.ok) return answer;
    const page = readPage(answer.json);
    let texts: readonly string[] | undefined;
    for (const [at, task] of page.items.entries()) {
      const json = (): string => {
        texts ??= rawJsonItemsAt(answer.text, ['items']);
        return texts[at] ?? '{}';
      };
      if (client.namespace === null && text(task, 'namespace') !== '') takeOther(task);
      else take(task, json);
    }
    cursor = page.nextCursor ?? undefined;
  } while (cursor !== undefined);
  return null;
}

/** The states of tasks that go on. */
export const LIVING = ['scheduled', 'paused'] as const;

/** Reads tasks by their keys. `take` gets null for a key that no task has. */
export function eachKey(
  client: ApiClient,
  keys: Iterable<string>,
  take: (key: string, task: { readonly json: unknown; readonly text: string } | null) => void,
): Promise<Failure | null> {
  return inParallel(new Set(keys), async (key) => {
    const { answer } = await sendWithRetries(client, { method: 'GET', path: taskPath(`key:${key}`), tells: 'id' });
    if (!answer.ok && answer.code !== 'task_not_found') return answer;
    take(key, answer.ok ? answer : null);
    return null;
  });
}
