/** Sums the objects of a V8 heap snapshot by constructor, and compares two such summaries. */

interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [types: readonly string[], ...unknown[]];
    };
  };
  /** One number per entry of `node_fields` for each object. */
  readonly nodes: readonly number[];
  readonly strings: readonly string[];
}

export interface Usage {
  readonly count: number;
  /** The shallow size, without the objects that these refer to. */
  readonly bytes: number;
}

export type HeapSummary = ReadonlyMap<string, Usage>;

const UNUSED: Usage = { count: 0, bytes: 0 };
/** Only for these types is the name a constructor. The name of a string, for example, is its content. */
const NAMED_TYPES = ['object', 'native'];

export function summarizeHeap(text: string): HeapSummary {
  const { snapshot, nodes, strings } = JSON.parse(text) as HeapSnapshot;
  const { node_fields: fields, node_types: types } = snapshot.meta;
  const summary = new Map<string, Usage>();
  for (let offset = 0; offset < nodes.length; offset += fields.length) {
    const read = (field: string): number => nodes[offset + fields.indexOf(field)] ?? 0;
    const type = types[0][read('type')] ?? '';
    const name = NAMED_TYPES.includes(type) ? (strings[read('name')] ?? '') : `(${type})`;
    const { count, bytes } = summary.get(name) ?? UNUSED;
    summary.set(name, { count: count + 1, bytes: bytes + read('self_size') });
  }
  return summary;
}

/** Returns the change of each constructor, with the largest growth first. */
export function compareHeaps(before: HeapSummary, after: HeapSummary): readonly (Usage & { readonly name: string })[] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .map((name) => {
      const earlier = before.get(name) ?? UNUSED;
      const later = after.get(name) ?? UNUSED;
      return { name, count: later.count - earlier.count, bytes: later.bytes - earlier.bytes };
    })
    .sort((a, b) => b.bytes - a.bytes);
}
