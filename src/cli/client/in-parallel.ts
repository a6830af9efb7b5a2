/**
 * Enough concurrent requests to fill each fsync batch of the node, and few enough to leave capacity for other clients.
 */
const REQUEST_CONCURRENCY = 64;

/**
 * Processes all items with bounded concurrency. After the first failure, no further item is started and that failure is
 * returned.
 */
export async function forEachConcurrently<T, F>(
  items: Iterable<T>,
  work: (item: T) => Promise<F | null>,
): Promise<F | null> {
  const remaining = [...items].values();
  let failure: F | null = null;
  const worker = async (): Promise<void> => {
    for (const item of remaining) {
      const failed = await work(item);
      failure ??= failed;
      if (failure !== null) return;
    }
  };
  await Promise.all(Array.from({ length: REQUEST_CONCURRENCY }, worker));
  return failure;
}
