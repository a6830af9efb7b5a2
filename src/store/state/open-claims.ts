import type { Projection, RunRef } from './projection.ts';

/** Yields the runs that have an open attempt, page by page. */
export async function* scanOpenClaims(projection: Projection, pageSize: number): AsyncGenerator<readonly RunRef[]> {
  for (let after: RunRef | null = null; ; ) {
    const page: readonly RunRef[] = await projection.openClaims(after, pageSize);
    yield page;
    after = page.at(-1) ?? null;
    if (page.length < pageSize) return;
  }
}
