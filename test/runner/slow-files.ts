import { appendFileSync, existsSync, readFileSync } from 'node:fs';

const POLL_SECONDS = 5;

/** A shard notes its work in a journal, because it cannot report anything while a test blocks its event loop. */
export const recordStep = (journal: string, step: 'start' | 'end', file: string): void =>
  appendFileSync(journal, `${step}\t${file}\n`);

export function readRunningFiles(journal: string): readonly string[] {
  const running = new Set<string>();
  for (const line of existsSync(journal) ? readFileSync(journal, 'utf8').split('\n') : []) {
    const [step, file = ''] = line.split('\t');
    if (step === 'start') running.add(file);
    else running.delete(file);
  }
  return [...running];
}

/** Names each test file after every minute for which it has been running, so that a hang names itself. */
export function reportSlowFiles(listRunning: () => readonly string[]): void {
  let secondsByFile = new Map<string, number>();
  setInterval(() => {
    secondsByFile = new Map(listRunning().map((file) => [file, (secondsByFile.get(file) ?? 0) + POLL_SECONDS]));
    for (const [file, seconds] of secondsByFile)
      if (seconds % 60 === 0) console.log(`not finished after ${seconds / 60} min: ${file}`);
  }, POLL_SECONDS * 1_000).unref();
}
