import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from '../cli-harness.ts';

const FAILING = [
  '[ $(( $(date +\\%W) \\% 2 )) -eq 0 ] && backup',
  '[ "$(date +\\%a)" = "Sun" ]&&backup >/dev/null 2>&1',
  'test -x /bin/backup && { cd /; backup || exit 2; }',
  '[[ -e a || -e b ]] && backup "a; b" # or || not',
  'cd /app && ! /usr/bin/test -e off && backup;',
  '. ./env; [ -e a ] || [ -e b ] && find . -exec rm {} \\;',
];
const HARMLESS = [
  'if [ -e a ] && [ -e b ]; then backup; fi',
  '! test -x backup || backup',
  '[ -e a ] && backup || true',
  '[ -e off ] && exit 0; backup',
  '[ -e a ] && backup &',
  'backup && [ -s dump ]',
  'test-db && backup',
  'echo "a && [ b ] && c"',
];

for (const dialect of ['cron', 'supercronic'])
  test(`a line warns if its false condition would be a failure (${dialect})`, async (t) => {
    const path = join(createTemporaryDirectory(t), 'crontab');
    writeFileSync(path, [...FAILING, ...HARMLESS].map((command) => `0 3 * * * ${command}\n`).join(''));
    const { code, err } = await runCliInProcess(['cron', path, '--dry-run', '--dialect', dialect]);
    assert.equal(code, 0, err);
    const warned = [...err.matchAll(/:(\d+): .*if CONDITION; then COMMAND; fi/g)];
    assert.deepEqual(
      warned.map(([, line]) => FAILING[Number(line) - 1]),
      FAILING,
    );
  });
