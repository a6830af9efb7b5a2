import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { CALENDAR_SCAN_TASKS_MAX, CalendarUsageTracker } from '../../../src/node/observability/calendar-usage.ts';
import type { Task, TaskId } from '../../../src/tasks/task.ts';
import { Scenario } from '../../tasks/scenario.ts';

function createTask(id: number, namespace: string): Task {
  const { task } = new Scenario().create({ namespace, except: ['office'] });
  return { ...task, taskId: String(id) as TaskId };
}

test('a search through many shadowed tasks continues across scrapes, each with bounded work', async () => {
  const tasks = Array.from({ length: 1_200 }, (_, at) => createTask(at + 1, 'mail'));
  let reads = 0;
  const tracker = new CalendarUsageTracker({
    clock: systemClock,
    calendars: () => ({ 'mail/office': '2027-12-24', office: '2027-01-01' }),
    projection: {
      async readTaskSummary(taskId) {
        reads += 1;
        return tasks[Number(taskId) - 1];
      },
      async listTaskSummaries(_, after, limit) {
        const page = tasks.slice(Number(after), Number(after) + limit);
        reads += page.length;
        return page;
      },
    },
  });
  const scrapeThreeTimes = async () => {
    const isUsed: boolean[] = [];
    for (let scrape = 0; scrape < 3; scrape += 1) {
      reads = 0;
      isUsed.push((await tracker.listUsed()).some(({ name }) => name === 'office'));
      assert.ok(reads <= CALENDAR_SCAN_TASKS_MAX, `${reads}`);
    }
    return isUsed;
  };
  assert.deepEqual(await scrapeThreeTimes(), [true, true, false]);
  tasks.push(createTask(1_201, 'shop'));
  assert.deepEqual(await scrapeThreeTimes(), [false, false, true]);
  assert.deepEqual(await scrapeThreeTimes(), [true, true, true]);
  assert.equal(reads, 2, 'one known task per calendar');
});
