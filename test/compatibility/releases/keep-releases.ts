/**
 * `npm run keep-releases`: installs each release that lacks a fixture, and stores what its program writes. To write a
 * fixture again, delete it first.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { checkOutRelease, entryVersionOf } from '../../checks/released/checkout.ts';
import { createSingleNode } from '../../faults/scenarios/single-node.ts';
import { runXcron } from '../../harness/run-xcron.ts';
import { CRON_TIMEOUTS } from './cron-timeouts.ts';
import { archiveOf, type Fixture, openTarget, pack, pathsIn } from './fixtures.ts';
import { LARGE_RESULTS } from './large-results.ts';
import { VARIED_HISTORIES } from './varied-history.ts';

async function keep(fixture: Fixture<unknown>): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const directory = cleanup.adopt(mkdtempSync(join(tmpdir(), 'xcron-kept-')), removeOwn);
  const target = cleanup.adopt(await openTarget(), (one) => one.close());
  const checkout = join(directory, 'release');
  const program = checkOutRelease(fixture.commit, checkout);
  const { node, start } = await createSingleNode({ directory }, 'n1', { onLogLine: () => {} }, 'true');
  cleanup.defer(async () => void (await node.stop('SIGKILL')));
  node.program = program;
  await start();
  const facts = await fixture.write({ url: node.url, checkout, entryVersion: entryVersionOf(fixture.commit), target });
  const { status, logTail } = await node.stop('SIGTERM');
  assert.equal(status, 0, logTail);
  const stoppedAtMs = Date.now();
  const { dataDirectory, backup } = pathsIn(directory);
  const saved = await runXcron(['store', 'backup', backup, '--data-dir', dataDirectory], {}, program);
  assert.equal(saved.code, 0, saved.output);
  pack(fixture, directory, { stoppedAtMs, facts });
}

const missing = [...VARIED_HISTORIES, LARGE_RESULTS, CRON_TIMEOUTS].filter((one) => !existsSync(archiveOf(one)));
if (missing.length === 0) console.log('every release has its fixtures');
for (const fixture of missing) {
  await keep(fixture);
  console.log(`kept: ${archiveOf(fixture)}`);
}
