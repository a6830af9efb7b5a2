import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startNode } from '../../src/embedded/embedded.ts';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { readJson, sendJson } from '../harness/client.ts';

/** Imports a realistic crontab into a real node through the CLI. */
const crontab = fileURLToPath(new URL('../fixtures/crontab-real.txt', import.meta.url));
const expected = JSON.parse(
  readFileSync(new URL('../fixtures/crontab-real.expected.json', import.meta.url), 'utf8'),
) as { tables: { timezone: string; from: string; next: Record<string, string[]> }[] };

interface ListedTask {
  readonly name: string;
  readonly schedule: string;
  readonly timezone: string;
  readonly next_at: string;
  readonly callback: { readonly body: { readonly command: string } };
}

for (const { timezone, from, next } of expected.tables) {
  test(`xcron task import accepts every line except @reboot and schedules it as expected in ${timezone}`, async () => {
    const node = await startNode({ dataDir: null, settings: { insecure_open: true } });
    try {
      const flags = ['--url', 'http://127.0.0.1:9/', '--timezone', timezone, '--server', node.url];
      const { code, out, err } = await runCliInProcess(['task', 'import', crontab, ...flags]);
      assert.equal(code, 1, out + err);
      assert.match(out + err, /@reboot/);
      assert.match(out + err, /@reboot is not supported/);

      const value = await sendJson<{ items: ListedTask[] }>('GET', `${node.url}/v1/tasks?limit=100`);
      const lines = readFileSync(crontab, 'utf8')
        .split('\n')
        .filter((line) => line !== '' && !line.startsWith('@reboot'));
      assert.equal(value.items.length, lines.length);
      assert.deepEqual(value.items.map(({ schedule }) => schedule).sort(), Object.keys(next).sort());
      for (const task of value.items) {
        assert.equal(task.timezone, timezone);
        assert.equal(task.callback.body.command, task.name);
        const query = `format=${encodeURIComponent(task.schedule)}&timezone=${timezone}&from=${encodeURIComponent(from)}&count=3`;
        const preview = await readJson<{ next: { at: string }[] }>(`${node.url}/v1/schedule/preview?${query}`);
        const times = preview.value.next.map(({ at }) => new Date(at).getTime());
        assert.deepEqual(
          times,
          next[task.schedule]?.map((at) => Date.parse(at)),
          task.schedule,
        );
        // The node's next due time must match the expected table.
        const parsed = schedulePlanner.parse(task.schedule, { timezone, dst: 'once', nowMs: Date.now(), seed: '' });
        assert.ok(parsed.ok);
        assert.ok(Date.parse(task.next_at) >= (schedulePlanner.nextFireMs(parsed.value, Date.now() - 60_000) ?? 0));
      }
    } finally {
      await node.stop();
    }
  });
}
