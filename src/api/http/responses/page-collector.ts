import type { TSchema } from 'typebox';
import type { JsonOf } from '../../admin/schema-builders.ts';
import type { ResponseBufferBudget } from '../connections/backpressure.ts';
import { LIST_SCAN_MAX, PAGE_CHARS_MAX } from '../limits.ts';
import type { PageResponse } from '../route.ts';
import { type ApiError, backpressureError } from './api-error.ts';
import { type JsonText, RawJson } from './raw-json.ts';

type ItemOf<Page> = Page extends { readonly items: readonly (infer Item)[] } ? Item : never;

interface Batch<Position, Text> {
  /** The matching items as JSON. */
  readonly texts: readonly Text[];
  /** Where the next batch starts. Null at the end of the list. */
  readonly through: Position | null;
  readonly scanned: number;
}

/** Reads batches until the page is full or at its scan limit, in which case its cursor continues the scan. */
export async function collectPage<Schema extends TSchema, Position>(
  _schema: Schema,
  budget: ResponseBufferBudget,
  { limit, after }: { readonly limit: number; readonly after: Position | null },
  cursorOf: (position: Position) => string,
  read: (
    after: Position | null,
    itemsMax: number,
  ) => Promise<Batch<Position, NoInfer<JsonText<ItemOf<JsonOf<Schema>>>>> | ApiError>,
): Promise<PageResponse<JsonOf<Schema>> | ApiError> {
  const items: RawJson<ItemOf<JsonOf<Schema>>>[] = [];
  const toPage = (nextCursor: string | null) =>
    ({ page: { items } as object, nextCursor }) as PageResponse<JsonOf<Schema>>;
  let chars = 0;
  let scanned = 0;
  let position = after;
  try {
    for (;;) {
      const batch = await read(position, limit - items.length);
      if ('failed' in batch) return batch;
      for (const text of batch.texts) {
        chars += text.length;
        budget.add(text.length);
        items.push(new RawJson(text));
      }
      position = batch.through;
      scanned += batch.scanned;
      if (position === null) return toPage(null);
      if (items.length >= limit || chars >= PAGE_CHARS_MAX || scanned >= LIST_SCAN_MAX)
        return toPage(cursorOf(position));
      if (budget.isFull) return backpressureError();
    }
  } finally {
    budget.add(-chars);
  }
}
