import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { planRelease } from '../../ops/tools/package/release-files.ts';
import { readProjectFile } from '../support/project-files.ts';

const { version: currentVersion } = JSON.parse(readProjectFile('package.json'));
const NEW_ROWS = '\n| 7.9.0-rc.1 |\n| 7.8.9 |';
/** Reads the project's files, with one more unreleased entry in the changelog, and two more releases in the table. */
const readWithEntry = (path: string): string =>
  readProjectFile(path)
    .replace('\n## Unreleased\n', '\n## Unreleased\n\n### Added\n\n- A feature.\n')
    .replace('\n| 0.3.0 |', `${NEW_ROWS}$&`);
const prepareRelease = (version: string, read = readWithEntry) => {
  const release = planRelease(version, '2027-01-02', read);
  assert.ok(release.ok, release.ok ? '' : release.error);
  return release.value;
};

describe('release preparation', () => {
  test('a release replaces the current version in every file and changes nothing else', () => {
    const { files } = prepareRelease('7.8.9');
    for (const [path, text] of files) {
      if (path === 'CHANGELOG.md') continue;
      const changed = text.replace(NEW_ROWS, '');
      assert.ok(changed.includes('7.8.9'), path);
      assert.equal(changed.replaceAll('7.8.9', currentVersion), readProjectFile(path), 'nothing else changes');
    }
    assert.match(files.get('clients/python/pyproject.toml') ?? '', /^version = "7\.8\.9"$/m);
    const lock = JSON.parse(files.get('package-lock.json') ?? '');
    assert.deepEqual([lock.version, lock.packages[''].version], ['7.8.9', '7.8.9']);
  });
  test('a release takes its notes from the changelog and adds an empty Unreleased section', () => {
    const { files, notes } = prepareRelease('7.8.9');
    assert.match(notes, /^### Added\n\n- /);
    const changelog = files.get('CHANGELOG.md') ?? '';
    assert.match(changelog, /\n## Unreleased\n\n## 7\.8\.9 - 2027-01-02\n\n### Added\n/);
    const next = changelog.replace('## Unreleased\n', '## Unreleased\n\n- new\n');
    const later = prepareRelease('7.9.0-rc.1', (path) => (path === 'CHANGELOG.md' ? next : readWithEntry(path)));
    assert.equal(later.notes, '- new\n');
    assert.match(later.files.get('CHANGELOG.md') ?? '', /- new\n\n## 7\.8\.9 - /);
  });
  test('a release is rejected for an invalid version, an existing version or an empty changelog', () => {
    const changelog = prepareRelease('7.8.9').files.get('CHANGELOG.md') ?? '';
    const after = (path: string): string => (path === 'CHANGELOG.md' ? changelog : readProjectFile(path));
    for (const [version, reason] of [
      ['v1.2.3', /is not a version/],
      ['7.8.9', /already has the version/],
      ['8.0.0', /has nothing under/],
    ] as const) {
      const release = planRelease(version, '2027-01-02', after);
      assert.match(release.ok ? '' : release.error, reason);
    }
  });
  test('a release is rejected until the table of releases has its version', () => {
    const release = planRelease('8.0.0', '2027-01-02', readWithEntry);
    assert.match(release.ok ? '' : release.error, /add 8\.0\.0 to the table/);
  });
});
