/** Runs the real command line against a world. Its requests are injected into the world's HTTP API, without a socket. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { Dispatcher, getGlobalDispatcher, setGlobalDispatcher } from 'undici';
import { removeOwn } from '../../../../ops/tools/remove-own.mjs';
import { type CliResult, runCliInProcess } from '../../../cli/cli-harness.ts';
import type { Method } from './api.ts';
import type { Headers } from './targets.ts';
import type { World } from './world.ts';

const CONTROLLER = { abort() {}, pause() {}, resume() {} } as unknown as Dispatcher.DispatchController;

class WorldDispatcher extends Dispatcher {
  readonly #world: World;
  /** Only one request at a time may drive the world's clock. */
  #previous: Promise<void> = Promise.resolve();

  constructor(world: World) {
    super();
    this.#world = world;
  }

  override dispatch(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): boolean {
    this.#previous = this.#previous
      .then(() => this.#respond(request, handler))
      .catch((error: Error) => handler.onResponseError?.(CONTROLLER, error));
    return true;
  }

  async #respond(request: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): Promise<void> {
    const body = typeof request.body === 'string' ? JSON.parse(request.body) : undefined;
    handler.onRequestStart?.(CONTROLLER, undefined);
    const reply = await this.#world.ask(request.method as Method, request.path, body, request.headers as Headers);
    handler.onResponseStart?.(CONTROLLER, reply.status, { 'content-type': String(reply.headers['content-type']) });
    handler.onResponseData?.(CONTROLLER, Buffer.from(reply.text));
    handler.onResponseEnd?.(CONTROLLER, {});
  }
}

export async function runCommand(world: World, args: readonly string[]): Promise<CliResult> {
  const dispatcher = getGlobalDispatcher();
  setGlobalDispatcher(new WorldDispatcher(world));
  const now = mock.method(Date, 'now', () => world.nowMs);
  try {
    return await runCliInProcess([...args, '--server', 'http://xcron.test']);
  } finally {
    now.mock.restore();
    setGlobalDispatcher(dispatcher);
  }
}

/** Runs `xcron apply` on a file with this JSON text. */
export async function applyFile(world: World, text: string, flags: readonly string[]): Promise<CliResult> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-laws-'));
  try {
    const path = join(directory, 'tasks.json');
    writeFileSync(path, text);
    return await runCommand(world, ['apply', path, ...flags]);
  } finally {
    removeOwn(directory);
  }
}
