/**
 * The configuration for knip's production mode, in which tests do not count as users. It finds code that only its own
 * test uses. An export that its own file also uses may be there for a test.
 */
import manifest from '../../package.json' with { type: 'json' };

const { entry, ignoreDependencies, ignoreBinaries } = manifest.knip;

export default {
  entry: entry.filter((pattern) => !pattern.startsWith('test/')).map((pattern) => `${pattern}!`),
  project: ['{src,machines,ops}/**/*.{ts,tsx,mjs,cjs}!'],
  include: ['files', 'exports'],
  // Tools also serve the tests.
  ignoreIssues: { 'ops/**': ['exports'] },
  ignoreExportsUsedInFile: true,
  ignoreDependencies,
  ignoreBinaries,
};
