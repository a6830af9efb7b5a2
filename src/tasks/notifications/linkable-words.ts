/** Chinese and Japanese put no space after their punctuation. */
export const WORD = /[^\s，。；、（）]+/g;
/** An ASCII host can directly follow a word in another script. After a single slash, a name is part of a path. */
const HOSTS = [String.raw`[a-z\d][a-z\d-]*`, String.raw`[\p{L}\d][\p{L}\p{M}\d%_-]*`].map(
  (label) => new RegExp(String.raw`(/*)((?:${label}(?:\.${label})*\.?|\[[\da-f:.]+\])(?::\d+)?)`, 'giu'),
);

/** A name with `www.` or a final dot usually serves the same scripts. */
const siteOf = (url: string): string | undefined => URL.parse(url)?.host.replace(/^www\.|\.(?=:|$)/g, '');

/**
 * Lists the words of an owner's text that do not name the callback's host, where a preview could run a job. The scheme
 * is ignored, because a link may lack it, and `http` usually redirects.
 */
export function listLinkableWords(text: string, callbackUrl: string): ReadonlySet<string> {
  const host = /^https?:/i.test(callbackUrl) ? siteOf(callbackUrl) : null;
  const isCallbackHost = ([, slashes, name]: RegExpExecArray): boolean =>
    slashes !== '/' && ['http', 'https'].some((scheme) => siteOf(`${scheme}://${name}`) === host);
  const words = text.match(WORD)?.filter((word) => word.includes('/'));
  return new Set(words?.filter((word) => !HOSTS.some((pattern) => word.matchAll(pattern).some(isCallbackHost))));
}
