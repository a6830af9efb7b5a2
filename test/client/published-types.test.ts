import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readJson } from '../../ops/tools/package/project-files.ts';
import { createPublishedManifest, type ProjectManifest } from '../../ops/tools/package/published-manifest.ts';

test('every entry point has types for compilers that ignore `exports`', () => {
  const { exports, types, typesVersions } = createPublishedManifest(readJson('package.json') as ProjectManifest);
  const subpaths = Object.entries(typesVersions['*']).map(([name, [path]]) => [`./${name}`, path]);
  assert.deepEqual(
    [['.', types], ...subpaths],
    Object.entries(exports).map(([name, entry]) => [name, entry.types]),
  );
});
