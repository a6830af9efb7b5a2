/** Returns the anchors of a page as GitHub computes them: those of its headings, and the ids of its `<a>` elements. */
export function anchorsOf(markdown: string): ReadonlySet<string> {
  const prose = markdown.replace(/^ *```[\s\S]*?^ *```/gm, '');
  const headings = [...prose.matchAll(/^#{1,6} (.+)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
  const ids = [...prose.matchAll(/<a id="([^"]+)">/g)].map(([, id = '']) => id);
  return new Set([...headings, ...ids]);
}
