/**
 * `npm run ui`: builds the dashboard from src/ui into dist/ui. `npm start` and `npm run cluster` run this
 * automatically.
 */
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'vite';
import { PAGES, STAMP_FILE, stampOf } from '../../src/cli/launch/build.mjs';
import { drawAllCharts } from '../../src/ui/debugger/statechart/layout/all.ts';
import { removeOwn } from './remove-own.mjs';
import { buildAndReplaceDirectory } from './replace-directory.ts';
import { buildStandalonePage } from './standalone-page.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const SOURCES = join(ROOT, 'src/ui');
const LICENSES_FILE = 'licenses.txt';
const FONT_LICENSE = new URL(import.meta.resolve('@fontsource-variable/inter/LICENSE'));
let charts: ReturnType<typeof drawAllCharts> | null = null;

// The stamp is computed before the build, so that a file that changes during the build triggers another one.
const stamp = stampOf(ROOT, PAGES);
await buildAndReplaceDirectory(join(ROOT, PAGES.directory), async (directory) => {
  await buildPages(directory, ['index.html', 'debug.html', 'sandbox.html']);
  // Vite lists the licenses of scripts only.
  appendFileSync(join(directory, LICENSES_FILE), `\n## Inter\n\n${readFileSync(FONT_LICENSE, 'utf8')}`);
  // Also build the debugger and the sandbox as standalone single files, for use without a node.
  const standaloneDir = join(directory, 'alone');
  const pages = new Map<string, string>();
  for (const [from, name] of [
    ['debug.html', 'debugger.html'],
    ['sandbox.html', 'sandbox.html'],
  ] as const) {
    await buildPages(standaloneDir, [from]);
    pages.set(name, buildStandalonePage(standaloneDir, from));
    removeOwn(standaloneDir);
  }
  mkdirSync(standaloneDir);
  for (const [name, page] of pages) writeFileSync(join(standaloneDir, name), page);
  writeFileSync(join(directory, STAMP_FILE), stamp);
});

async function buildPages(outDir: string, pages: readonly string[]): Promise<void> {
  await build({
    root: SOURCES,
    configFile: false,
    // Relative paths, so that the same files work under any base path.
    base: './',
    logLevel: 'warn',
    plugins: [
      createVirtualModule('virtual:statecharts', 'charts', getCharts),
      createVirtualModule('virtual:version', 'version', readVersion),
    ],
    publicDir: join(SOURCES, 'public'),
    oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
    build: {
      outDir,
      emptyOutDir: true,
      target: 'es2023',
      // Never inline small files as data: URLs, because the Content Security Policy would have to allow them.
      assetsInlineLimit: 0,
      modulePreload: { polyfill: false },
      reportCompressedSize: false,
      license: { fileName: LICENSES_FILE },
      // The layout of the charts takes a second or two, so the warning about slow plugins is turned off.
      rolldownOptions: {
        checks: { bundlerTimings: false },
        input: pages.map((page) => join(SOURCES, page)),
        // A standalone page must be a single script, including the code that it otherwise loads on demand.
        output: pages.length === 1 ? { codeSplitting: false } : {},
      },
    },
  });
}

/** Creates a Vite plugin for a virtual module that exports one value computed at build time. */
function createVirtualModule(name: string, exported: string, compute: () => unknown): Plugin {
  return {
    name,
    resolveId: (id) => (id === name ? `\0${name}` : null),
    load: async (id) => (id === `\0${name}` ? `export const ${exported} = ${JSON.stringify(await compute())};` : null),
  };
}

/** Returns the statecharts of the machines. Their layout takes a second or two, so it is computed at build time. */
function getCharts(): ReturnType<typeof drawAllCharts> {
  charts ??= drawAllCharts();
  return charts;
}

function readVersion(): string {
  return JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).version;
}
