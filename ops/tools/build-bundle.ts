/**
 * Bundles the CLI and the node from src into a few files in dist/bundle. `npm start`, `npm test` and other scripts run
 * this automatically.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'vite';
import { BUNDLE, STAMP_FILE, stampOf } from '../../src/cli/launch/build.mjs';
import { buildAndReplaceDirectory } from './replace-directory.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Their `String.raw` templates have wide characters, which cannot be escaped, so they share a small file. */
const WIDE_TEMPLATE_MODULES = /calendars[\\/]formats[\\/](?:date-words|short-ranges|unread-days|written-dates)\.ts$/;

// The stamp is computed before the build, so that a file that changes during the build triggers another one.
const stamp = stampOf(ROOT, BUNDLE);
await buildAndReplaceDirectory(join(ROOT, BUNDLE.directory), async (outDir) => {
  await build({
    root: ROOT,
    configFile: false,
    logLevel: 'warn',
    publicDir: false,
    ssr: {
      target: 'node',
      noExternal: true,
      // The package finds its native binary relative to its own files, so it cannot be bundled.
      external: ['better-sqlite3'],
    },
    build: {
      outDir,
      emptyOutDir: true,
      ssr: true,
      target: 'node26',
      minify: false,
      reportCompressedSize: false,
      rolldownOptions: {
        checks: { bundlerTimings: false },
        input: {
          main: join(ROOT, 'src/cli/main.ts'),
          // The node starts this worker by its file name, from the folder of the calling file.
          'projection-worker': join(ROOT, 'src/store/state/projection-worker.ts'),
        },
        output: {
          entryFileNames: '[name].js',
          chunkFileNames: '[name]-[hash].js',
          // V8 keeps each file in memory, at two bytes a character if any is beyond Latin-1. Names and line breaks stay.
          comments: false,
          minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
          codeSplitting: { groups: [{ name: 'date-patterns', test: WIDE_TEMPLATE_MODULES }] },
        },
      },
    },
  });
  writeFileSync(join(outDir, STAMP_FILE), stamp);
});
