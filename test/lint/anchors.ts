/** Returns the anchors of a page's headings, as GitHub computes them. */
export function anchorsOf(markdown: string): ReadonlySet<string> {
  const prose = markdown.replace(/^ *```[\s\S]*?^ *```/gm, '');
  const headings = [...prose.matchAll(/^#{1,6} (.+)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
  return new Set(headings);
}
