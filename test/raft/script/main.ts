import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { runScript } from './run-script.ts';
import { diffScripts, parseScript, writeScript } from './script-file.ts';

/**
 * Runs the golden-file scripts of the Raft core. With --rewrite, the current behaviour becomes the expected one: review
 * the diff before you commit it.
 */
const folder = new URL('../scripts/', import.meta.url);
const rewrite = process.argv.includes('--rewrite');

for (const name of readdirSync(folder).sort()) {
  const path = `test/raft/scripts/${name}`;
  const file = new URL(name, folder);
  const lines = parseScript(readFileSync(file, 'utf8'));
  const actual = runScript(path, lines);
  const diff = diffScripts(path, lines, actual);
  if (diff === null) continue;
  if (rewrite) {
    writeFileSync(file, writeScript(actual));
    console.log(`rewritten: ${path}`);
  } else {
    console.error(diff);
    process.exitCode = 1;
  }
}
