import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { TRACE_RECORD_SCHEMAS } from '../../src/trace/line-schema.ts';

test('docs/contributing/traces.md documents every line type and every validated field', () => {
  const page = readFileSync(new URL('../../docs/contributing/traces.md', import.meta.url), 'utf8');
  for (const [what, fields] of Object.entries(TRACE_RECORD_SCHEMAS)) {
    assert.ok(page.includes(`| \`${what}\` |`), what);
    for (const field of Object.keys(fields)) assert.ok(page.includes(`\`${field}\``), `${what}.${field}`);
  }
});
