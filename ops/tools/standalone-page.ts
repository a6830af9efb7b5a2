import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Inlines a page and all of its assets into one file that can be opened from disk, where browsers load no modules. Its
 * Content Security Policy forbids all requests. `directory` holds a build of only that page, with one script.
 */
export function buildStandalonePage(directory: string, name: string): string {
  const read = (path: string): string => readFileSync(join(directory, path), 'utf8');
  const icon = `data:image/svg+xml;base64,${Buffer.from(read('icon.svg')).toString('base64')}`;
  const inline = (path: string): string =>
    read(path)
      .replaceAll('</script', String.raw`<\/script`)
      .replaceAll('./icon.svg', () => icon);
  const inlineFonts = (css: string): string =>
    css.replace(/url\(\.\/([^)]+\.woff2)\)/g, (_, file: string) => {
      return `url(data:font/woff2;base64,${readFileSync(join(directory, 'assets', file), 'base64')})`;
    });
  const policy =
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:; font-src data:";
  // The replacements are functions, because the inserted text may contain "$&", which is special in a replacement
  // string.
  return read(name)
    .replace(
      '<meta charset="utf-8">',
      (found) => `${found}\n    <meta http-equiv="Content-Security-Policy" content="${policy}">`,
    )
    .replace('href="./icon.svg"', () => `href="${icon}"`)
    .replace(/<script\s+src="([^"]+)"><\/script>/g, (_, path: string) => `<script>${inline(path)}</script>`)
    .replace(
      /<script type="module"[^>]* src="([^"]+)"><\/script>/g,
      (_, path: string) => `<script type="module">${inline(path)}</script>`,
    )
    .replace(
      /<link rel="stylesheet"[^>]* href="([^"]+)">/g,
      (_, path: string) => `<style>${inlineFonts(read(path))}</style>`,
    );
}
