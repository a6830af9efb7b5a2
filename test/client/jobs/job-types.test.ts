import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { ROOT } from '../../support/project-files.ts';

const GUIDE = readFileSync(join(ROOT, 'docs/migrate-from-queues.md'), 'utf8');
const [BULLMQ_APP = '', XCRON_APP = ''] = [...GUIDE.matchAll(/```typescript\n([\s\S]*?)```/g)].map(([, code]) => code);

/** Extends the application of the guide with a job that has a schema and a result. */
const SETUP = `${XCRON_APP}import { z } from 'zod';
const input = z.object({ text: z.string().transform((text) => text.length) });
const count = defineJob('count', { input, run: async ({ data }) => ({ chars: data.text, at: new Date() }) });
const tools = connect().app('tools', { count });
const counted = await (await tools.count.enqueue({ text: 'abc' })).result();`;

const VALID = [
  'counted satisfies { chars: number; at: string };',
  'clinic.report.enqueue();',
  "clinic.remind.enqueue({ who: 'Ada' }, { key: 'a', ifExists: 'keep', priority: 1, group: 7, idempotencyKey: 'e' });",
  "clinic.remind.schedule({ who: 'Ada' }, { key: 'a', debounce: '30s' });",
  "defineJob('a', { input, schedule: '@daily', data: { text: '' }, run() {} });",
  "defineJob('a', { after: ['b'], overlap: 'skip', run() {} });",
  "defineJob('a', { input, after: ['b'], schedule: '@daily', data: { text: '' }, run() {} });",
  "connect().put('a', { after: ['b'], callback: { url: 'xcron://a/' } });",
  "defineJob<{ id: number }>('a', { run: ({ data, signal }) => signal.aborted || data.id.toFixed() });",
];
const INVALID = [
  "clinic.remnid.enqueue({ who: 'Ada' });",
  'clinic.remind.enqueue({ who: 7 });',
  "clinic.remind.enqueue({ whom: 'Ada' });",
  'clinic.remind.enqueue();',
  "clinic.report.enqueue({ who: 'Ada' });",
  'tools.count.enqueue({ text: 3 });',
  'counted.chars satisfies string;',
  "clinic.remind.schedule({ who: 'Ada' }, { debounce: '30s' });",
  "clinic.remind.schedule({ who: 'Ada' }, { key: 'a', debounce: '30s', ifExists: 'keep' });",
  "clinic.remind.schedule({ who: 'Ada' }, { at: new Date(), delay: '30s' });",
  "defineJob('a', { input, schedule: '@daily', run() {} });",
  "defineJob('a', { input, run: ({ data }) => data.missing });",
  "defineJob('a', { input, after: ['b'], run() {} });",
  "defineJob('a', { after: 'b', run() {} });",
  "clinic.report.enqueue(undefined, { after: ['b'] });",
  "connect().put('a', { callback: { url: 'xcron://a/' } });",
  "connect().app('tools', { work: count });",
];

test('the application of the BullMQ guide has no more lines on xcron', () => {
  const countLines = (code: string): number => code.split('\n').filter((line) => line.trim() !== '').length;
  assert.match(BULLMQ_APP, /from 'bullmq'/);
  assert.match(XCRON_APP, /from 'xcron\/client'/);
  assert.ok(countLines(XCRON_APP) <= countLines(BULLMQ_APP));
});

test('the compiler rejects a misspelt job name, a wrong payload and contradictory options', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-job-types-'));
  t.after(() => removeOwn(folder));
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(ROOT, join(folder, 'node_modules', 'xcron'));
  symlinkSync(join(ROOT, 'node_modules', 'zod'), join(folder, 'node_modules', 'zod'));
  const lines = [...SETUP.split('\n'), ...VALID, ...INVALID];
  writeFileSync(join(folder, 'app.mts'), lines.join('\n'));
  const flags = [
    ...['--strict', '--noEmit', '--ignoreConfig', '--skipLibCheck', '--allowImportingTsExtensions'],
    ...['--target', 'es2024', '--module', 'nodenext', '--types', 'node'],
    ...['--typeRoots', join(ROOT, 'node_modules', '@types')],
  ];
  const tsc = join(ROOT, 'node_modules', '.bin', 'tsc');
  const { stdout } = spawnSync(tsc, [...flags, 'app.mts'], { cwd: folder, encoding: 'utf8' });
  const rejected = [...stdout.matchAll(/^app\.mts\((\d+),\d+\): error/gm)].map(([, line]) => lines[Number(line) - 1]);
  assert.deepEqual([...new Set(rejected)], INVALID, stdout);
});
