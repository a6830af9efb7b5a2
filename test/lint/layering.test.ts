import assert from 'node:assert/strict';
import { posix } from 'node:path';
import { describe, test } from 'node:test';
import { PAGES } from '../../src/cli/launch/build.mjs';
import { listProjectFiles, readProjectFile } from '../support/project-files.ts';
import { findFilesOutsideLayers, findForbiddenImports, findImportCycles, findImpureCalls } from './layering.ts';
import { IMPORT_EXCEPTIONS, LAYER_RULES, layerOf, TEST_FOLDERS } from './layers.ts';
import { parseImports } from './source-code.ts';

const production = [...listProjectFiles('src/'), ...listProjectFiles('machines/')].filter((path) =>
  /\.(ts|tsx|mjs)$/.test(path),
);
const sources = new Map(production.map((path) => [path, readProjectFile(path)]));
const assertNoProblems = (problems: readonly string[]) => assert.equal(problems.join('\n'), '');

describe('layering rules', () => {
  test('every production file belongs to a known layer', () => assertNoProblems(findFilesOutsideLayers(production)));
  test('every import obeys the allowed dependencies between layers, and no listed exception is unused', () => {
    const used = new Set<string>();
    assertNoProblems(findForbiddenImports(sources, used));
    assert.deepEqual([...used].sort(), Object.keys(IMPORT_EXCEPTIONS).sort());
  });
  test('pure layers of the code use no clock, randomness or I/O (I9)', () =>
    assertNoProblems(findImpureCalls(sources)));
  test('salvage and legacy migration code is only loaded on demand', () => {
    const reads = /^src\/(?:node\/recovery\/salvage|server\/legacy)\//;
    const loads = /^(?:import|export) (?!type )[^;]* from '[^']*\/(?:salvage|legacy)\//m;
    const loading = [...sources].filter(([path, source]) => !reads.test(path) && loads.test(source));
    assert.deepEqual(
      loading.map(([path]) => path),
      ['src/cli/store/store-rescue.ts'],
    );
  });
  test('ops/ has no tests and imports none, and its only code is in ops/tools', () => {
    const code = listProjectFiles('ops/').filter((path) => /\.(ts|mjs)$/.test(path));
    const importsTests = (path: string) =>
      parseImports(readProjectFile(path)).some(({ specifier }) =>
        posix.join(path, '..', specifier).startsWith('test/'),
      );
    assertNoProblems(
      code.filter((path) => !path.startsWith('ops/tools/') || path.endsWith('.test.ts') || importsTests(path)),
    );
  });
  test('every file of test/ is in the folder of a layer, or in one of TEST_FOLDERS', () => {
    const folders = [...Object.keys(LAYER_RULES), ...TEST_FOLDERS];
    const isPlaced = (path: string) => folders.some((folder) => path.startsWith(`test/${folder}/`));
    assertNoProblems(listProjectFiles('test/').filter((path) => !isPlaced(path)));
  });
  test('the import graph has no cycles', () => assertNoProblems(findImportCycles(sources)));
  test('the layers have no import cycles, even of types', () => assertNoProblems(findImportCycles(sources, layerOf)));
  test('the dashboard build watches every file that the dashboard imports', () => {
    const imported = new Set([...sources.keys()].filter((path) => path.startsWith('src/ui/')));
    for (const path of imported)
      for (const { specifier, typeOnly } of parseImports(sources.get(path) ?? ''))
        if (specifier.startsWith('.') && !typeOnly) imported.add(posix.join(posix.dirname(path), specifier));
    const isWatched = (path: string) => PAGES.sources.some((source) => `${path}/`.startsWith(`${source}/`));
    assertNoProblems([...imported].filter((path) => !isWatched(path)));
  });
});

describe('the layering checker', () => {
  const checkImports = (path: string, source: string) => findForbiddenImports(new Map([[path, source]]));

  const forbidden: readonly (readonly [path: string, source: string, why: RegExp])[] = [
    ['src/raft/a.ts', "import type { Task } from '../tasks/task.ts';", /raft may not know tasks/],
    ['src/tasks/decide/a.ts', "import { A } from '../log/old-entries/rules.ts';", /only evolve and the codec/],
    ['src/node/a.ts', "import { A } from '../tasks/log/old-entries/rules.ts';", /only evolve and the codec/],
    ['src/tasks/a.ts', "import type { Term } from '../raft/types.ts';", /tasks may not know raft/],
    ['src/tasks/a.ts', "import { parse } from '../schedule/parse.ts';", /types of schedule only/],
    ['src/tasks/a.ts', "import { type Schedule } from '../schedule/types.ts';", /types of schedule only/],
    ['src/tasks/a.ts', "export * from '../schedule/types.ts';", /types of schedule only/],
    ['src/tasks/a.ts', "import {\n  a,\n  b,\n} from '../schedule/types.ts';", /types of schedule only/],
    ['src/raft/a.ts', "import { produce } from 'immer';", /of packages, raft may import xstate/],
    ['src/schedule/a.ts', "import fs from 'fs';", /no I\/O/],
    ['src/schedule/a.ts', "import { env } from 'process';", /no I\/O/],
    ['src/raft/a.ts', "import type { Stats } from 'node:fs';", /no I\/O/],
    ['src/raft/a.ts', "const fs = await import('node:fs');", /no I\/O/],
    ['src/raft/a.ts', 'const fs = await import(name);', /may import xstate/],
    ['src/raft/a.ts', "import '../node/loop.ts';", /raft may not know node/],
    ['src/raft/a.ts', "import { systemClock } from '../lib/base/clock.ts';", /see no clock/],
    ['machines/a.ts', "import type { Term } from '../src/raft/types.ts';", /machines may not know raft/],
    ['src/store/a.ts', "import { fold } from '../tasks/evolve.ts';", /types of tasks only/],
    ['src/store/a.ts', "new Worker(new URL('../node/worker.ts', import.meta.url))", /store may not know node/],
    ['src/node/a.ts', "import { listen } from '../api/http/server.ts';", /node may not know api\/http/],
    ['src/api/http/a.ts', "import { Log } from '../../store/log.ts';", /http may import types of store only/],
    ['src/embedded/a.ts', "import { serve } from '../cli/serve/serve.ts';", /embedded may not know cli/],
    ['src/ui/a.ts', "import { type Route } from '../api/http/route.ts';", /ui may import types of api\/http only/],
    ['src/server/a.ts', "import type { Terminal } from '../cli/terminal.ts';", /server may not know cli/],
    ['src/node/a.ts', "import { run } from '../sim/run.ts';", /node may not know sim/],
    ['src/cli/a.ts', "import { given } from '../../test/tasks/given.ts';", /production code only/],
    ['src/node/scheduler/a.ts', "import type { Leader } from '../leader/b.ts';", /scheduler may not know node\/leader/],
    ['src/node/flow-control/a.ts', "import type { A } from '../scheduler/b.ts';", /flow-control may not know node/],
    ['src/node/flow-control/a.ts', "import { now } from '../../lib/base/clock.ts';", /clock/],
    ['src/schedule/a.ts', "import type { Task } from '../tasks/task.ts';", /schedule may not know tasks/],
    ['src/node/scheduler/a.ts', "import type { A } from '../api.ts';", /scheduler may not know node/],
    ['src/lib/base/brand.ts', "import type { Term } from '../../raft/types.ts';", /base may not know raft/],
  ];
  for (const [path, source, expectedMessage] of forbidden) {
    test(`the layering checker rejects ${JSON.stringify(source)} in ${path}`, () => {
      const problems = checkImports(path, source);
      assert.equal(problems.length, 1);
      assert.match(problems[0] ?? '', expectedMessage);
    });
  }

  const allowed: readonly (readonly [path: string, source: string])[] = [
    ['src/tasks/a.ts', "import type { Schedule } from '../schedule/types.ts';"],
    ['src/raft/a.ts', "import { createMachine } from 'xstate';\nimport { roles } from '../../machines/raft-role.ts';"],
    [
      'src/raft/a.ts',
      "import type { Clock } from '../lib/base/clock.ts';\nimport { ok } from '../lib/base/result.ts';",
    ],
    ['src/raft/a.ts', "// import fs from 'node:fs';\n/* import 'node:fs'; */"],
    ['src/raft/a.ts', 'const example = "import fs from \'node:fs\';";'],
    ['src/store/a.ts', "import Database from 'better-sqlite3';\nimport type { Entry } from '../raft/types.ts';"],
    ['src/node/leader/a.ts', "import { b } from '../scheduler/b.ts';"],
    ['src/node/a.ts', "import { step } from '../raft/step.ts';\nimport { setTimeout } from 'node:timers/promises';"],
  ];
  for (const [path, source] of allowed) {
    test(`the layering checker allows ${JSON.stringify(source)} in ${path}`, () =>
      assertNoProblems(checkImports(path, source)));
  }

  test('the import parser reports each import’s kind and line', () => {
    const source =
      "/* a\n */ import type A from './a.ts';\nimport b, { type C } from './b.ts'; export type { D } from './d.ts';";
    assert.deepEqual(parseImports(source), [
      { specifier: './a.ts', typeOnly: true, line: 2 },
      { specifier: './b.ts', typeOnly: false, line: 3 },
      { specifier: './d.ts', typeOnly: true, line: 3 },
    ]);
  });

  const impure = [
    ...['Date.now()', 'new Date()', 'new Date', 'Date()', 'performance.now()', 'setTimeout(f, 1)', 'Math.random()'],
    ...[
      'crypto.randomUUID()',
      'process.env',
      'console.log(1)',
      'a.localeCompare(b)',
      'date.getHours()',
      'Intl.NumberFormat()',
    ],
    // biome-ignore lint/suspicious/noTemplateCurlyInString: a sample of source text that holds a template
    ...['`${Date.now()}`', 'a / b; Date.now(); c / d', '/[\'"]/; Math.random()', 'f(import.meta.url)'],
  ];
  for (const code of impure) {
    test(`the purity check flags ${code} in a pure layer only`, () => {
      assert.equal(findImpureCalls(new Map([['src/tasks/a.ts', code]])).length, 1);
      assert.equal(findImpureCalls(new Map([['src/node/flow-control/a.ts', code]])).length, 1);
      assertNoProblems(findImpureCalls(new Map([['src/node/a.ts', code]])));
    });
  }
  for (const code of [
    'new Date(0)',
    '// Date.now()',
    "'Math.random()'",
    '`Date.now()`',
    'task.process.id',
    '/Date.now()/',
  ]) {
    test(`the purity check does not flag ${code}`, () =>
      assertNoProblems(findImpureCalls(new Map([['src/tasks/a.ts', code]]))));
  }
  test('the purity check allows time zones in the schedule layer, but not clocks', () => {
    assertNoProblems(findImpureCalls(new Map([['src/schedule/a.ts', 'new Intl.DateTimeFormat()']])));
    assert.equal(findImpureCalls(new Map([['src/schedule/a.ts', 'Date.now()']])).length, 1);
  });

  test('the import cycle check finds a cycle of type-only imports, even if the search starts outside the cycle', () => {
    const cycle = new Map([
      ['src/raft/a.ts', "import './b.ts';"],
      ['src/raft/b.ts', "import type { C } from './c.ts';"],
      ['src/raft/c.ts', "import { b } from './b.ts';"],
    ]);
    assert.deepEqual(findImportCycles(cycle), ['src/raft/b.ts → src/raft/c.ts → src/raft/b.ts']);
  });
  test('the import cycle check finds a cycle of layers whose files have none', () => {
    const files = new Map([
      ['src/node/rpc/a.ts', "import './b.ts';\nimport type { C } from '../delivery/http/c.ts';"],
      ['src/node/delivery/d.ts', "import { b } from '../rpc/b.ts';"],
    ]);
    assertNoProblems(findImportCycles(files));
    assert.deepEqual(findImportCycles(files, layerOf), ['node/rpc → node/delivery → node/rpc']);
  });
  test('the layering checker finds a file outside every layer', () => {
    assert.deepEqual(findFilesOutsideLayers(['src/utils/a.ts', 'src/stray.ts', 'src/raft/a.ts']), [
      'src/utils/a.ts',
      'src/stray.ts',
    ]);
  });
});
