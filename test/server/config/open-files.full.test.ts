import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { resolveEmbeddedSettings } from '../../../src/embedded/node-settings.ts';
import {
  checkMaxInFlight,
  computeDefaultMaxInFlight,
  readOpenFilesLimit,
  readOpenFilesLimitFromReport,
} from '../../../src/server/config/open-files.ts';

/** Evaluates an expression over the exports of a module, in a process with these file descriptor limits. */
function evaluate(soft: number, hard: number, module: string, expression: string): string {
  const url = new URL(`../../../src/${module}`, import.meta.url).href;
  const code = `import(${JSON.stringify(url)}).then((m) => ${expression}).catch((e) => e.message).then(String).then(console.log)`;
  const script = `ulimit -Sn ${soft} && ulimit -Hn ${hard} && exec "$0" -e "$1"`;
  return execFileSync('sh', ['-c', script, process.execPath, code], { encoding: 'utf8' }).trim();
}

test('max_in_flight defaults to 4096, or to at most half of a lower file descriptor limit', () => {
  const limits = [256, 1_024, 4_096, 10_239, 10_240, Number.POSITIVE_INFINITY];
  assert.deepEqual(
    limits.map((limit) => computeDefaultMaxInFlight(limit)),
    [128, 512, 1_024, 4_095, 4_096, 4_096],
  );
});

test('an explicit max_in_flight is checked against the file descriptor limit', () => {
  assert.equal(checkMaxInFlight(512, 256), null);
  assert.equal(checkMaxInFlight(1_024, 4_096), null);
  assert.match(checkMaxInFlight(1_025, 4_096) ?? '', /needs 4098 file descriptors, .* is 4096\. .* to 1024 or less$/);
});

test('Node raises the soft file limit to the hard limit, and /proc and the diagnostic report agree', () => {
  assert.equal(
    evaluate(256, 900, 'server/config/open-files.ts', '[m.readOpenFilesLimit(), m.readOpenFilesLimitFromReport()]'),
    '900,900',
  );
  assert.equal(readOpenFilesLimitFromReport(), readOpenFilesLimit());
});

test('an embedded node accepts max_in_flight, and rejects values out of range or above the file limit', () => {
  assert.equal(resolveEmbeddedSettings({ dataDir: null, settings: { max_in_flight: 4 } }).values.maxInFlight, 4);
  for (const value of [3, 16_385])
    assert.throws(
      () => resolveEmbeddedSettings({ dataDir: null, settings: { max_in_flight: value } }),
      /from 4 to 16384/,
    );
  assert.match(
    evaluate(
      900,
      900,
      'embedded/node-settings.ts',
      'm.resolveEmbeddedSettings({ dataDir: null, settings: { max_in_flight: 2000 } })',
    ),
    /^max_in_flight = 2000 needs 6048 file descriptors, but the limit of this process is 900\./,
  );
});
