const LINE_WIDTH = 110;
/** Marks omitted fields and items. */
const ELLIPSIS = '…';

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Keeps only the fields with the given dotted paths, and only the first item of each list of objects. */
export function selectFields(value: unknown, paths?: readonly string[]): unknown {
  if (Array.isArray(value) && isObject(value[0]))
    return [selectFields(value[0], paths), ...(value.length > 1 ? [ELLIPSIS] : [])];
  if (!isObject(value)) return value;
  const names = paths === undefined ? Object.keys(value) : [...new Set(paths.map((path) => path.split('.')[0] ?? ''))];
  const fields = names.map((name) => {
    if (!(name in value)) throw new Error(`an example shows "${name}", which is not in ${JSON.stringify(value)}`);
    const nested = paths?.filter((path) => path.startsWith(`${name}.`)).map((path) => path.slice(name.length + 1));
    return [name, selectFields(value[name], nested?.length === 0 ? undefined : nested)];
  });
  return Object.fromEntries(names.length < Object.keys(value).length ? [...fields, [ELLIPSIS, ELLIPSIS]] : fields);
}

/** Formats JSON compactly. An object that does not fit on one line is wrapped between its fields. */
export function formatJson(value: unknown, indent = ''): string {
  if (value === ELLIPSIS) return ELLIPSIS;
  if (Array.isArray(value)) return `[${value.map((item) => formatJson(item, indent)).join(', ')}]`;
  if (!isObject(value)) return JSON.stringify(value);
  const inner = `${indent}  `;
  const fields = Object.entries(value).map(([name, field]) =>
    name === ELLIPSIS ? ELLIPSIS : `"${name}": ${formatJson(field, inner)}`,
  );
  const oneLine = `{${fields.join(', ')}}`;
  if (indent.length + oneLine.length <= LINE_WIDTH) return oneLine;
  const lines: string[] = [];
  for (const field of fields) {
    const joined = `${lines.at(-1)}, ${field}`;
    if (lines.length > 0 && joined.length <= LINE_WIDTH) lines[lines.length - 1] = joined;
    else lines.push(`${inner}${field}`);
  }
  return `{\n${lines.join(',\n')}\n${indent}}`;
}

/** Returns a function that replaces the values that differ between two nodes. A task keeps one id in all examples. */
export function createNormalizer(): (text: string) => string {
  const taskIds = new Map<string, string>();
  const replaceTaskId = (id: string): string => {
    const replacement = taskIds.get(id) ?? String(117926962005016576n + BigInt(taskIds.size));
    taskIds.set(id, replacement);
    return replacement;
  };
  return (text) =>
    text
      // The duration of an attempt is measured in real time.
      .replace(/("started_at": ("[^"]+"),\s+"ended_at": )"[^"]+"/g, '$1$2')
      .replace(/(?<=Bearer |"token": ")[^"\s]+/g, ELLIPSIS)
      .replace(/\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/g, '0b6f7c1e-52d4-4a39-9c58-3e1a7d20f4b6')
      .replace(/\b[0-9a-f]{8}-\d+-\d+-\d+\b/g, '4f0c2a91-1-4-0')
      .replace(/(?<!\d)\d{17,19}(?!\d)/g, replaceTaskId);
}
