/** Returns the API path of the task that has a key. An empty or absent namespace means a task without one. */
export function taskPathByKey(namespace: string | null | undefined, key: string): string {
  const base = namespace ? `v1/namespaces/${encodeURIComponent(namespace)}` : 'v1';
  return `${base}/tasks/key:${encodeURIComponent(key)}`;
}
