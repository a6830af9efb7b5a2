import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTaskIdGenerator } from '../../../../src/node/delivery/outcome-deciders.ts';
import { OutageNotifier } from '../../../../src/node/leader/alerts/outage-notifier.ts';
import { OUTAGE_NOTIFY_AFTER_MS, RECOVERY_NOTIFY_AFTER_MS } from '../../../../src/node/leader/limits.ts';
import { TrackedRoute } from '../../../../src/node/scheduler/breaker/route.ts';
import { GroupScenario } from '../../../tasks/notifications/group-scenario.ts';

const TEN_MINUTES_MS = 600_000;
const ORDERS = 'https://app.example/orders';
const INVOICES = 'https://app.example/invoices';

class RouteOutages extends GroupScenario {
  readonly #routes: TrackedRoute[] = [];
  #notifier = this.#startNotifier();

  /** Adds a route that has been down long enough for an alert. */
  addOutage(url: string): TrackedRoute {
    const route = new TrackedRoute(url, new URL(url).origin);
    route.markDown('502', this.nowMs - OUTAGE_NOTIFY_AFTER_MS);
    route.failedAtMs = this.nowMs;
    this.#routes.push(route);
    return route;
  }

  changeLeader(): void {
    this.#notifier = this.#startNotifier();
  }

  /** Runs the notifier, and returns the targets that its new alerts list under `kind`. */
  async poll(kind: 'down' | 'back'): Promise<string[]> {
    const known = this.bodies.length;
    await this.#notifier.run();
    return this.bodies.slice(known).flatMap((body) => body[kind].map(({ target }) => target));
  }

  #startNotifier(): OutageNotifier {
    const meta = () => this.state.meta();
    const notifier = new OutageNotifier({
      clock: { nowMs: () => this.nowMs },
      events: { targetsChanged: () => {} },
      identity: { nodeId: 'n1' },
      meta,
      recipientOf: () => ({ url: 'https://operator.example/' }),
      notificationFormat: 'json',
      health: { isLeading: true, outages: this.#routes },
      watchList: { list: () => [] },
      replica: {
        core: { configuration: { members: [], featureLevel: this.version } },
        propose: (decision, settle) => settle({ kind: this.commit(decision)[0] ? 'applied' : 'rejected' }),
      },
      taskIdAt: createTaskIdGenerator({ meta, group: 0 }),
    });
    notifier.onTermStarted();
    return notifier;
  }
}

for (const leader of ['the same', 'a new'])
  test(`the routes of each origin cause one outage alert in ten minutes, with ${leader} leader`, async () => {
    const given = new RouteOutages();
    given.addOutage(ORDERS);
    assert.deepEqual(await given.poll('down'), [ORDERS]);
    if (leader === 'a new') given.changeLeader();
    given.addOutage(INVOICES);
    const other = given.addOutage('https://other.example/orders');
    assert.deepEqual(await given.after(TEN_MINUTES_MS - 1).poll('down'), [other.name]);
    assert.deepEqual(await given.after(1).poll('down'), [INVOICES]);
  });

test('the routes of an origin cause one recovery alert in ten minutes', async () => {
  const given = new RouteOutages();
  const orders = given.addOutage(ORDERS);
  const invoices = given.addOutage(INVOICES);
  assert.deepEqual(await given.poll('down'), [ORDERS, INVOICES]);
  orders.recover(given.nowMs);
  assert.deepEqual(await given.after(RECOVERY_NOTIFY_AFTER_MS).poll('back'), [ORDERS]);
  invoices.recover(given.nowMs);
  assert.deepEqual(await given.after(TEN_MINUTES_MS - 1).poll('back'), []);
  assert.deepEqual(await given.after(1).poll('back'), [INVOICES]);
});
