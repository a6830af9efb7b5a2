import { globSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { ROOT, readProjectFile } from '../../support/project-files.ts';

/** An HTTP request to xcron that the manual shows. */
export interface ManualRequest {
  readonly page: string;
  readonly method: string;
  /** The path and the query. */
  readonly target: string;
  readonly body: unknown;
}

type ShownRequest = Omit<ManualRequest, 'page'>;

const CODE_BLOCK = /^```(\w*)\n(.*?)^```/gms;
/** The port of the manual's example applications, which are not xcron. */
const APPLICATION_PORT = '9000';
/** The values of the shell expressions and placeholders in requests. */
const SAMPLE_VALUES: readonly (readonly [RegExp, string])[] = [
  [/\$\(\(\$\(date \+%s\) ?\+ ?\d+\)\)/g, '2145916800'],
  [/"\$url"/g, 'http://127.0.0.1:8000/v1/executions/1-1/report'],
];

/** Lists the requests of every page. Throws if it cannot read a curl command or a body, so that none is skipped. */
export function listManualRequests(): readonly ManualRequest[] {
  return globSync(['README.md', 'docs/*.md'], { cwd: ROOT })
    .sort()
    .flatMap((page) => {
      try {
        return findRequests(readProjectFile(page)).map((request) => ({ page, ...request }));
      } catch (cause) {
        throw new Error(`cannot read a request in ${page}`, { cause });
      }
    });
}

function findRequests(page: string): readonly ShownRequest[] {
  const inBlocks = [...page.matchAll(CODE_BLOCK)].flatMap(([, language, source = '']) => {
    if (language === 'text') return findExchange(source);
    if (language === 'json') return findTasks(source);
    if (language === 'js' || language === 'ts') return findFetchCalls(source);
    return language === 'sh' || language === '' ? findCurlCommands(source) : [];
  });
  return [...inBlocks, ...findInlineQueries(page), ...findCreateTaskFormats(page)];
}

/** In the reference, a request line is followed by headers, a body, an empty line and the response. */
function findExchange(source: string): readonly ShownRequest[] {
  const [, method, target, rest] = /^([A-Z]+) (\/\S*)\n(.*?)^\n\d{3} /ms.exec(source) ?? [];
  if (method === undefined || target === undefined) return [];
  const [json] = /^[[{].*/ms.exec(rest ?? '') ?? [];
  return [{ method, target, body: json === undefined ? undefined : JSON.parse(json) }];
}

/** Some pages show new tasks without a command, one on each line. */
const findTasks = (source: string): readonly ShownRequest[] =>
  (source.match(/^\{"schedule".*\}$/gm) ?? []).map((json) => ({
    method: 'POST',
    target: '/v1/tasks',
    body: JSON.parse(json),
  }));

const FETCH_CALL =
  /fetch\('http:\/\/127\.0\.0\.1:8000(\S+)', \{\s+method: '(\w+)',.*?body: JSON\.stringify(\([^\n]*\)),\n/gs;

/** The body of such a call is an object literal. */
const findFetchCalls = (source: string): readonly ShownRequest[] =>
  [...source.matchAll(FETCH_CALL)].map(([, target = '', method = '', literal]) => ({
    method,
    target,
    body: JSON.parse(runInNewContext(`JSON.stringify${literal}`)),
  }));

const findInlineQueries = (page: string): readonly ShownRequest[] =>
  [...page.matchAll(/`GET (\/[^`?\s]+\?[^`\s]+)`/g)].map(([, target = '']) => ({
    method: 'GET',
    target,
    body: undefined,
  }));

/** The guide to createTask has a table with examples of `format` for each `type`. */
function findCreateTaskFormats(page: string): readonly ShownRequest[] {
  const [table = ''] = /^\| `type` \|.*\| `format` \|\n(\|.*\n)+/m.exec(page) ?? [];
  return [...table.matchAll(/^\| (\d) \|.*/gm)].flatMap(([row, type]) =>
    [...row.matchAll(/`(.*?)`/g)].map(([, format = '']) => ({
      method: 'POST',
      target: '/xcron/createTask',
      body: { type: Number(type), format: JSON.parse(format), callback: { url: 'https://example.com/' } },
    })),
  );
}

/** A command ends at the first line break or operator outside quotation marks. */
const CURL_COMMAND = /\bcurl ((?:'[^']*'|"[^"]*"|[^'"\n|;)])+)/g;
const SHELL_WORD = /(?:'[^']*'|"[^"]*"|[^'"\s])+/g;

function findCurlCommands(source: string): readonly ShownRequest[] {
  let script = inlineFunction(source.replaceAll('\\\n', ' '));
  for (const [expression, value] of SAMPLE_VALUES) script = script.replace(expression, value);
  return [...script.matchAll(CURL_COMMAND)].flatMap(([, text = '']) => {
    const words = (text.match(SHELL_WORD) ?? []).map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'));
    return parseCurlArguments(words);
  });
}

/** Replaces the calls of a function such as `poll() { curl URL -d "$1"; }` with its command. */
function inlineFunction(script: string): string {
  const [definition, name, command] = /^(\w+)\(\) \{ (curl .*) "\$1"; \}$/m.exec(script) ?? [];
  if (definition === undefined) return script;
  return script.replace(definition, '').replace(new RegExp(`\\b${name} (?=')`, 'g'), () => `${command} `);
}

function parseCurlArguments(words: readonly string[]): readonly ShownRequest[] {
  const valuesOf = (...options: string[]) => words.filter((_, at) => options.includes(words[at - 1] ?? ''));
  const address = words.find((word) => /^https?:\/\//.test(word));
  if (address === undefined) throw new Error(`this command has no URL: curl ${words.join(' ')}`);
  const { port, pathname, search } = new URL(address);
  if (port === APPLICATION_PORT) return [];
  const data = valuesOf('-d', '--data', '--data-binary', '--data-urlencode', '--json');
  if (words.includes('-G')) return [{ method: 'GET', target: `${pathname}?${data.join('&')}`, body: undefined }];
  const [json] = data;
  const [method = json === undefined ? 'GET' : 'POST'] = valuesOf('-X');
  return [{ method, target: pathname + search, body: json === undefined ? undefined : JSON.parse(json) }];
}
