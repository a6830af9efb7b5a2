import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { portOf, reservePort } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import { createTempDir, spawnServer } from '../own-servers.ts';

/** `fail` closes the connection without a response, which nginx reports as 502. */
export type Behavior = (path: string) => 'succeed' | 'fail' | 'hang';

export interface ProxiedApp {
  readonly origin: string;
  /** Every run that sent a request, by `taskId@dueAtMs`, with the lateness of its first success. Null if it had none. */
  readonly runs: ReadonlyMap<string, number | null>;
  countOptionsRequests(): number;
}

const START_TIMEOUT_MS = 20_000;

/** One process without workers, so that no process survives a SIGKILL. Relative paths are inside the prefix. */
const formatConfig = (port: number, appPort: number, handlesOptions: boolean): string => `
daemon off;
master_process off;
pid nginx.pid;
error_log stderr emerg;
events { worker_connections 1000; }
http {
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
  map $request_method $is_options { OPTIONS 1; default 0; }
  access_log options.log combined if=$is_options;
  server {
    listen 127.0.0.1:${port};
    location = /nginx-ready { return 204; }
    location / {
      ${handlesOptions ? 'if ($is_options) { return 204; }' : ''}
      proxy_pass http://127.0.0.1:${appPort};
    }
  }
}`;

/** Starts a mock application behind its own nginx. With `handlesOptions`, nginx responds to OPTIONS, as for CORS. */
export async function startProxiedApp(
  cleanup: AsyncDisposableStack,
  nginx: string,
  behavior: Behavior,
  handlesOptions = false,
): Promise<ProxiedApp> {
  const runs = new Map<string, number | null>();
  const app = createServer(({ url = '', headers, socket }, response) => {
    const action = behavior(url);
    const dueAtMs = Date.parse(String(headers['xcron-scheduled-at']));
    const key = `${headers['xcron-task-id']}@${dueAtMs}`;
    runs.set(key, runs.get(key) ?? (action === 'succeed' ? Date.now() - dueAtMs : null));
    if (action === 'succeed') response.end();
    else if (action === 'fail') socket.destroy();
  });
  await once(app.listen(0, '127.0.0.1'), 'listening');
  cleanup.defer(() => app.close().closeAllConnections());

  const folder = createTempDir(cleanup, 'nginx');
  const port = await reservePort();
  writeFileSync(join(folder, 'nginx.conf'), formatConfig(port, portOf(app), handlesOptions));
  spawnServer(cleanup, nginx, ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const origin = `http://127.0.0.1:${port}`;
  const isReady = async (): Promise<boolean> =>
    (await fetch(`${origin}/nginx-ready`).catch(() => null))?.status === 204;
  await until(isReady, () => 'nginx did not start', START_TIMEOUT_MS);
  return {
    origin,
    runs,
    countOptionsRequests: () => readFileSync(join(folder, 'options.log'), 'latin1').split('\n').length - 1,
  };
}
