const filler = (length: number, item: string): string => Array.from({ length }, () => item).join(',');
export const members = (length: number, value: string): string =>
  Array.from({ length }, (_, n) => `"f${n}":${value}`).join(',');

/** Bodies within the size limit that have far more members than any schema allows. */
export const OVERSIZED_BODIES: readonly (readonly [name: string, text: string, path: string])[] = [
  ['80,000 empty tags', `{"tags":[${filler(80_000, '""')}]}`, '/tags'],
  ['80,000 objects for tags', `{"tags":[${filler(80_000, '{}')}]}`, '/tags'],
  ['20,000 unknown fields', `{${members(20_000, '1')}}`, ''],
  ['20,000 headers', `{"callback":{"headers":{${members(20_000, '"1"')}}}}`, '/callback/headers'],
];
