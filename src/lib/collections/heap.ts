/** A binary min-heap. Deletion is lazy: the caller leaves the item in the heap and skips it when it reaches the top. */
export class Heap<T> {
  readonly #compare: (a: T, b: T) => number;
  #items: T[] = [];

  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare;
  }

  get size(): number {
    return this.#items.length;
  }
  get first(): T | undefined {
    return this.#items[0];
  }

  push(item: T): void {
    const items = this.#items;
    let at = items.push(item) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const parentItem = items[parent] as T;
      if (this.#compare(parentItem, item) <= 0) break;
      items[at] = parentItem;
      at = parent;
    }
    items[at] = item;
  }

  pop(): T | undefined {
    const items = this.#items;
    const first = items[0];
    const last = items.pop();
    if (last !== undefined && items.length > 0) this.#siftDown(last, 0);
    return first;
  }

  /** Removes the items for which `predicate` returns false. */
  retain(predicate: (item: T) => boolean): void {
    this.#items = this.#items.filter(predicate);
    for (let at = (this.#items.length >> 1) - 1; at >= 0; at -= 1) this.#siftDown(this.#items[at] as T, at);
  }

  /** Sifts the item down from index `from` until no child is smaller. */
  #siftDown(item: T, from: number): void {
    const items = this.#items;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= items.length) break;
      const right = child + 1;
      if (right < items.length && this.#compare(items[right] as T, items[child] as T) < 0) child = right;
      if (this.#compare(items[child] as T, item) >= 0) break;
      items[at] = items[child] as T;
      at = child;
    }
    items[at] = item;
  }

  clear(): void {
    this.#items = [];
  }
}
