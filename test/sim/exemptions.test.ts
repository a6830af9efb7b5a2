import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../support/project-files.ts';
import { EXEMPTIONS, ExemptionCounter, formatExemptions } from './exemptions.ts';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

test('every exemption stands for a row or an item of the manual', () => {
  const pages = globSync('docs/*.md', { cwd: ROOT }).map(read).join('');
  const withoutRow = Object.values(EXEMPTIONS).filter(
    ({ symptom }) => !pages.includes(`\n| ${symptom} |`) && !pages.includes(`\n- **${symptom}.**`),
  );
  assert.deepEqual(withoutRow, []);
});

test('every exemption is used by a checker or a workload', () => {
  const sources = globSync('test/{faults,harness,node/scheduler,sim,support}/**/*.ts', { cwd: ROOT })
    .filter((path) => !path.endsWith('.test.ts') && !path.endsWith('exemptions.ts'))
    .map(read);
  const unused = Object.keys(EXEMPTIONS).filter((name) => !sources.some((text) => text.includes(`'${name}'`)));
  assert.deepEqual(unused, []);
});

test('an exemption is counted only when it applies, and is printed even if it never did', () => {
  const exemptions = new ExemptionCounter();
  assert.equal(exemptions.excuse('rollbackIsAlwaysDetected', false), false);
  assert.match(formatExemptions('raft', [exemptions.counts]), /\n {2}rollbackIsAlwaysDetected 0: Committed writes/);
  assert.equal(exemptions.excuse('rollbackIsAlwaysDetected', true), true);
  assert.match(formatExemptions('raft', [exemptions.counts, exemptions.counts]), / rollbackIsAlwaysDetected 2: /);
});
