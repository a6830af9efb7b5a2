import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CrontabFiles } from '../../src/cli/cron/crontab-files.ts';
import { readImportSources } from '../../src/cli/import/import-sources.ts';
import { loadConfiguration } from '../../src/server/config/configuration.ts';
import { readAsciiParts, readSmallTextFile, readTextFileWithLimit } from '../../src/server/config/read-text-file.ts';
import { createTemporaryDirectory } from './cli-harness.ts';

function writeFile(t: TestContext, text: string, encoding: BufferEncoding, name = 'file'): string {
  const path = join(createTemporaryDirectory(t), name);
  writeFileSync(path, text, encoding);
  return path;
}

test('a task file that is not UTF-8 is refused with its line, and U+FFFD in UTF-8 is text', async (t) => {
  const read = async (text: string, encoding: BufferEncoding): Promise<string> =>
    JSON.stringify(await readTextFileWithLimit(writeFile(t, text, encoding), 100));
  assert.match(await read('- key: a\r  name: café\r', 'latin1'), /file:2: this is not UTF-8/);
  assert.match(await read('- key: a\n', 'utf16le'), /file:1: this is not UTF-8/);
  assert.match(await read('name: caf\ufffd', 'utf8'), /"ok":true/);
});

test('xcron.toml may have Latin-1 in a comment, but not in a value', (t) => {
  const load = (text: string, encoding: BufferEncoding): string => {
    const flags = { config: writeFile(t, text, encoding) };
    return JSON.stringify(loadConfiguration({ flags, environment: {}, readText: readSmallTextFile }));
  };
  assert.match(load('# Büro\nnode_id = "n1"#Büro\n', 'latin1'), /^{"ok":true/);
  assert.match(load('data_dir = "/srv/caf\ufffd"\n', 'utf8'), /^{"ok":true/);
  assert.match(load('# Büro\ndata_dir = "/srv/#1/données"\n', 'latin1'), /line 2 is not UTF-8/);
  assert.match(load('node_id = "n1"\n', 'utf16le'), /line 1 is not UTF-8/);
});

test('a token file must be decodable, and a PEM file may have any text around its blocks', (t) => {
  assert.throws(() => readSmallTextFile(writeFile(t, 'sesame\n', 'utf16le')), /line 1 is not UTF-8/);
  assert.match(readAsciiParts(writeFile(t, 'Büro\n-----BEGIN CERTIFICATE-----\n', 'latin1')) ?? '', /BEGIN/);
});

test('a crontab may have Latin-1 in a comment, but not in a command or in settings', async (t) => {
  const run = (path: string): string => {
    const printed: string[] = [];
    new CrontabFiles([path], { dialect: 'cron', users: false }, (line) => printed.push(line)).load();
    return printed.join();
  };
  for (const path of [writeFile(t, ' # Büro\n@daily a\n', 'latin1'), writeFile(t, '@daily tr -d \ufffd\n', 'utf8')]) {
    assert.equal(run(path), '');
    assert.ok((await readImportSources([path], {})).ok);
  }
  const path = writeFile(t, '# Büro\n@daily café\n', 'latin1');
  assert.match(run(path), /line 2 is not UTF-8/);
  assert.match(JSON.stringify(await readImportSources([path], {})), /file:2: this is not UTF-8/);
  assert.match(run(writeFile(t, '# xcron: name=café\n@daily a\n', 'latin1')), /line 1 is not UTF-8/);
});

test('the service next to an imported timer must be UTF-8 too', async (t) => {
  const timer = writeFile(t, '; Büro\n[Timer]\nOnCalendar=daily\n', 'latin1', 'a.timer');
  assert.ok((await readImportSources([timer], {})).ok);
  writeFileSync(timer.replace(/timer$/, 'service'), '[Service]\nExecStart=/bin/café\n', 'latin1');
  assert.match(JSON.stringify(await readImportSources([timer], {})), /a\.service:2: this is not UTF-8/);
});

test('a line of a CronJob that looks like a comment must be UTF-8, because it can be part of a command', async (t) => {
  for (const kind of ['CronJob', 'CronJobList']) {
    const manifest = writeFile(t, `kind: ${kind}\nargs:\n- |\n  #büro\n`, 'latin1');
    assert.match(JSON.stringify(await readImportSources([manifest], {})), /file:4: this is not UTF-8/);
  }
});
