/**
 * `npm run keep-releases`: installs each release that lacks a fixture, and stores what its program writes. To write a
 * fixture again, delete it first.
 */
import { existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { checkOutRelease, entryVersionOf } from '../../checks/released/checkout.ts';
import { CRON_TIMEOUTS } from './cron-timeouts.ts';
import { archiveOf, type Fixture, openTarget, pack } from './fixtures.ts';
import { KILLED_CLUSTERS } from './killed-cluster.ts';
import { LARGE_RESULTS } from './large-results.ts';
import { VARIED_HISTORIES } from './varied-history.ts';

async function keep(fixture: Fixture<unknown>): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const directory = cleanup.adopt(mkdtempSync(join(tmpdir(), 'xcron-kept-')), removeOwn);
  const target = cleanup.adopt(await openTarget(), (one) => one.close());
  const checkout = join(directory, 'release');
  const program = checkOutRelease(fixture.commit, checkout);
  const folder = join(directory, 'fixture');
  mkdirSync(folder);
  const facts = await fixture.write({
    program,
    checkout,
    entryVersion: entryVersionOf(fixture.commit),
    target,
    folder,
  });
  pack(fixture, folder, { stoppedAtMs: Date.now(), facts });
}

const missing = [...VARIED_HISTORIES, ...KILLED_CLUSTERS, LARGE_RESULTS, CRON_TIMEOUTS].filter(
  (one) => !existsSync(archiveOf(one)),
);
if (missing.length === 0) console.log('every release has its fixtures');
for (const fixture of missing) {
  await keep(fixture);
  console.log(`kept: ${archiveOf(fixture)}`);
}
