import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STORE_FORMAT_VERSION } from '../../src/store/store-format.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { readProjectFile } from '../support/project-files.ts';

/** Returns the changelog's latest release, as the table in docs/upgrades.md describes it. */
function readLastRelease() {
  const [, name] = /^## (\S+) - \d{4}-/m.exec(readProjectFile('CHANGELOG.md')) ?? assert.fail('no dated release');
  const rows = readProjectFile('docs/upgrades.md').split('\n');
  const row = rows.find((line) => line.startsWith(`| ${name} |`)) ?? assert.fail(`docs/upgrades.md lacks ${name}`);
  const [version, entryVersion, storeFormat] = row.split('|').slice(3, 6);
  return { name, version: version.trim(), entryVersion: Number(entryVersion), storeFormat: Number(storeFormat) };
}

test('the last release reports its own name as its version', () => {
  const { name, version } = readLastRelease();
  assert.equal(version, name);
});

test('the version has changed if the formats have changed since the last release', () => {
  const release = readLastRelease();
  const { version } = JSON.parse(readProjectFile('package.json'));
  const hasSameFormats = release.entryVersion === ENTRY_VERSION && release.storeFormat === STORE_FORMAT_VERSION;
  assert.ok(
    hasSameFormats || version !== release.version,
    `this tree has entry version ${ENTRY_VERSION} and store format ${STORE_FORMAT_VERSION}, and release ${release.name} ` +
      `has ${release.entryVersion} and ${release.storeFormat}, but both report ${version}: ` +
      'see "Changing a format" in CONTRIBUTING.md',
  );
});
