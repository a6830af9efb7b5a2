const USE_APPLY = 'write its schedules as tasks in a file for "xcron apply"';

/** A file is of a format if it matches all patterns. */
const FORMATS: readonly { readonly patterns: readonly RegExp[]; readonly message: string }[] = [
  {
    patterns: [/^["']?on["']? *:/m, /^["']?jobs["']? *:/m],
    message: `this is a GitHub Actions workflow, which cannot be imported: ${USE_APPLY}, with timezone UTC`,
  },
  {
    patterns: [
      /^[ \t]*\[(?:env\.[\w-]+\.)?triggers\]|^(?:triggers[ .]|compatibility_date *=)|"(?:triggers|compatibility_date)"\s*:/m,
      /\bcrons["']?\s*[:=]|compatibility_date/,
    ],
    message: `this is a Cloudflare Wrangler configuration, which cannot be imported: ${USE_APPLY}, with timezone UTC and weekday names, because Cloudflare counts Sunday as 1`,
  },
  {
    patterns: [/^\s*\{/, /"crons"\s*:|vercel\.(?:sh|json)/],
    message: `this is a Vercel configuration, which cannot be imported: ${USE_APPLY}, with timezone UTC, method GET and the URL of each path`,
  },
  {
    patterns: [/^(?:tasks *:|[ \t]*- +key *:|\[\[tasks\]\])|^\{\s*"tasks"\s*:/m],
    message: 'this is a task file, not a crontab: use "xcron apply"',
  },
  {
    patterns: [/^[ \t]*\[Service\]/m],
    message: 'this is a systemd service, which has no schedule: import it together with its .timer file',
  },
];

/** If the text is the configuration of a known tool, returns one line that names it and says what to do. */
export function describeUnsupportedFile(text: string): string | null {
  // A manifest or a crontab can embed the configuration of another tool.
  if (/^apiVersion *:|"apiVersion"\s*:/m.test(text) || CRONTAB_LINE_AT_START.test(firstContentLine(text))) return null;
  return FORMATS.find(({ patterns }) => patterns.every((pattern) => pattern.test(text)))?.message ?? null;
}

const CRONTAB_LINE_AT_START = /^[ \t]*(?:@[a-z]+[ \t]+\S|(?:[\d*~]\S*[ \t]+){3})/;
const CRONTAB_LINE = new RegExp(CRONTAB_LINE_AT_START, 'm');

const firstContentLine = (text: string): string => /^[ \t]*(?!#|\/\/|```|---)(\S.*)/m.exec(text)?.[1] ?? '';

/** If the text has no crontab line and is in a structured format, returns one line that names the format. */
export function describeUnsupportedSyntax(text: string): string | null {
  if (CRONTAB_LINE.test(text)) return null;
  const syntax = detectSyntax(text);
  return syntax === null
    ? null
    : `this is ${syntax}, but not a crontab, a Kubernetes CronJob or a systemd timer: ${USE_APPLY}`;
}

function detectSyntax(text: string): string | null {
  const first = firstContentLine(text);
  if (/^(?:\{|\[\s*(?:$|[{"\]]))/.test(first)) return 'JSON';
  if (first.startsWith('<')) return 'XML';
  if (/^(?:- +)?["':]?[\w.$-][\w .$-]*["']?:(?:\s|$)/.test(first)) return 'YAML';
  return /^[ \t]*\[\[?[\w."' -]+\]|^[\w.-]+ *= *\[/m.test(text) ? 'TOML or INI' : null;
}
