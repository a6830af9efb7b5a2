import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { executionMachine } from '../../machines/execution.ts';
import { toMermaid } from '../../machines/mermaid.ts';
import { EVENT_KINDS } from '../../src/node/observability/events/feed-event.ts';
import { listProjectFiles, ROOT, readProjectFile } from '../support/project-files.ts';
import { anchorsOf } from './anchors.ts';

/** The documentation pages. Every file that they link to must exist. */
const pages = listProjectFiles().filter((path) => /^(?:[A-Z]+|docs\/[\w/-]+|ops\/[\w-]+)\.md$/.test(path));
/** The changelog is excluded, because old entries keep the names that were correct at the time. */
const currentPages = pages.filter((path) => path !== 'CHANGELOG.md');

test('every link in the docs points to an existing file and heading', () => {
  const broken: string[] = [];
  let links = 0;
  for (const page of pages) {
    for (const [, target = ''] of readProjectFile(page).matchAll(/\]\((?!https?:)([^)\s]+)\)/g)) {
      links += 1;
      const [path = '', anchor] = target.split('#');
      const file = path === '' ? page : join(dirname(page), path);
      if (!existsSync(join(ROOT, file))) broken.push(`${page}: ${target} is not there`);
      else if (anchor !== undefined && !anchorsOf(readProjectFile(file)).has(anchor))
        broken.push(`${page}: ${target} has no such heading`);
    }
  }
  assert.ok(links > 50);
  assert.deepEqual(broken, []);
});

test('the docs only use npx with --no, so it cannot download an unrelated xcron package', () => {
  const commands = currentPages.flatMap((page) => readProjectFile(page).match(/\bnpx\s[^`\n]*?\bxcron\b/g) ?? []);
  assert.ok(commands.length > 5);
  assert.deepEqual([...new Set(commands)], ['npx --no -- xcron']);
});

test('the commands that docs/upgrades.md repeats are those of docs/install.md, where they are tested', () => {
  const repeats = /repeats tested commands of install\.md -->\n```sh\n([\s\S]*?)\n```/g;
  const lines = [...readProjectFile('docs/upgrades.md').matchAll(repeats)].flatMap(([, text = '']) => text.split('\n'));
  const tested = new Set(readProjectFile('docs/install.md').split('\n'));
  assert.ok(lines.length > 0);
  assert.deepEqual(
    lines.filter((line) => !tested.has(line)),
    [],
  );
});

test('the README has at most 800 words', () => {
  const words = readProjectFile('README.md').match(/\S+/g)?.length;
  assert.ok(words <= 800, `it has ${words}`);
});

test('docs/events.md lists every event kind', () => {
  const page = readProjectFile('docs/events.md');
  assert.deepEqual(
    EVENT_KINDS.filter((kind) => !page.includes(`\`${kind}\``)),
    [],
  );
});

test("every arrow in the diagram of a run's life is a transition of its state machine", () => {
  const arrowsOf = (diagram: string): readonly string[] => diagram.match(/\S+ --> [^\s:]+/g) ?? [];
  const transitions = arrowsOf(toMermaid(executionMachine));
  const arrows = arrowsOf(readProjectFile('docs/concepts.md'));
  assert.ok(arrows.length > 5);
  assert.deepEqual(
    arrows.filter((arrow) => !transitions.includes(arrow)),
    [],
  );
});

test('the HTTP reference describes every field', () => {
  const rows = readProjectFile('docs/http-api.md').match(/^\| `[\w.[\]]+` \|.*$/gm) ?? [];
  assert.ok(rows.length > 300);
  assert.deepEqual(
    rows.filter((row) => /\| *(?:Required\. )?\|$/.test(row)),
    [],
  );
});

test('every docs page is reachable from the README within two links', () => {
  const readme = readProjectFile('README.md');
  const reached = new Set([...readme.matchAll(/\]\((docs\/[\w/-]+\.md)/g)].map(([, path]) => path));
  const deeper = [...reached].flatMap((page = '') =>
    [...readProjectFile(page).matchAll(/\]\(([\w/-]+\.md)/g)].map(([, path]) => `docs/${path}`),
  );
  const unreachable = pages.filter(
    (path) => /^docs\/(?!decisions\/)/.test(path) && !reached.has(path) && !deeper.includes(path),
  );
  assert.deepEqual(unreachable, [], 'these pages are unreachable from the README');
});

/** Terms that evaluators and on-call engineers search for, each with the page that it must lead to. */
const SEARCH_TERMS = {
  'rate limit': 'limits',
  'circuit breaker': 'failures',
  'high availability': 'high-availability',
  failover: 'high-availability',
  authentication: 'security',
  notification: 'alerts',
  SDK: 'typescript-sdk',
  'daylight saving': 'schedules',
  latency: 'performance',
  SSRF: 'security',
  throughput: 'performance',
  'cron expression': 'schedules',
  'delayed job': 'schedules',
  'holiday calendar': 'schedules',
  backfill: 'tasks',
  'dead letter': 'failures',
  idempotency: 'guarantees',
  concurrency: 'limits',
  'health check': 'failures',
  webhook: 'http-callbacks',
  worker: 'workers',
  'multi-tenancy': 'security',
  TLS: 'security',
  Prometheus: 'metrics',
  configuration: 'settings',
  Docker: 'docker',
  Kubernetes: 'install',
  restore: 'backups',
  upgrade: 'upgrades',
  BullMQ: 'migrate-from-queues',
  Celery: 'migrate-from-queues',
  Django: 'python-sdk',
};

test('each common search term occurs in a title or heading of its page', () => {
  const missing = Object.entries(SEARCH_TERMS).filter(([term, name]) => {
    const page = `docs/${name}.md`;
    const prose = pages.includes(page) ? readProjectFile(page).replace(/^```[\s\S]*?^```/gm, '') : '';
    return !new RegExp(`^#+ .*${term}`, 'im').test(prose);
  });
  assert.deepEqual(missing, []);
});
