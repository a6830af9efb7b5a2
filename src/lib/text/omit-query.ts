/** Strips a URL's query and fragment, which often differ for each request. */
export function omitQuery(url: string): string {
  return url.includes('?') || url.includes('#') ? url.slice(0, url.search(/[?#]/)) : url;
}
