import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { findConflictingSystemZone } from '../../../src/cli/import/system-time-zone.ts';

test('findConflictingSystemZone returns the zone of /etc/localtime only if it differs from TZ', () => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-localtime-'));
  try {
    mkdirSync(join(directory, 'zoneinfo/Asia'), { recursive: true });
    writeFileSync(join(directory, 'zoneinfo/Asia/Kolkata'), '');
    const localtime = join(directory, 'localtime');
    symlinkSync('zoneinfo/Asia/Kolkata', localtime);
    assert.equal(findConflictingSystemZone('Europe/Berlin', localtime), 'Asia/Kolkata');
    assert.equal(findConflictingSystemZone('Asia/Calcutta', localtime), null, 'the same zone by another name');
    // The file may be missing, or not be a symlink, in which case it names no zone.
    assert.equal(findConflictingSystemZone('UTC', join(directory, 'none')), null);
  } finally {
    removeOwn(directory);
  }
});
