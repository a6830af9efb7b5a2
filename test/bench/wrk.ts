import { execFile } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { ensureSystemTools, localMachine, type SystemTool } from '../../ops/tools/system-tools.ts';
import type { LoadOptions, LoadResult } from './load.ts';
import { SEQUENCE, startSequence } from './sequence.ts';

/**
 * Generates load with wrk, which is written in C. It uses half as much of the second core as `load.ts`, and the
 * server's own threads need that core too. wrk checks only HTTP statuses; `create.ts` checks the content of the
 * responses.
 */
const WRK: SystemTool = {
  command: 'wrk',
  debianPackage: 'wrk',
  installHint: 'install it ("brew install wrk")',
  neededFor: 'a load that costs little',
};

let ready: Promise<boolean> | null = null;

/** Resolves to false, and prints a warning, if wrk is missing. The load then comes from `load.ts`. */
export function hasWrk(): Promise<boolean> {
  ready ??= ensureSystemTools([WRK], localMachine, 'the benches want').then((has) => {
    if (!has)
      console.log(
        'without wrk the load comes from test/bench/load.ts, which itself takes twice as much: figures are lower',
      );
    return has;
  });
  return ready;
}

const WARM_UP_SECONDS = 1;

/** The body becomes a Lua string between `[=[` and `]=]`, so it must not contain `]=]`. */
const buildScript = (load: LoadOptions): string => `
wrk.method = 'POST'
wrk.path = '${load.path}'
wrk.headers['content-type'] = 'application/json'
${load.closing === true ? "wrk.headers['connection'] = 'close'" : ''}
local body = [=[${load.body}]=]
local sequence = ${startSequence()}
function request()
  sequence = sequence + 1
  return wrk.format(nil, nil, nil, (body:gsub('${SEQUENCE}', string.format('%.0f', sequence))))
end
function done(summary, latency)
  local errors = summary.errors
  io.write(string.format('{"requests":%d,"us":%d,"p50Us":%d,"p99Us":%d,"maxUs":%d,"errors":%d}',
    summary.requests, summary.duration, latency:percentile(50), latency:percentile(99), latency.max,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout))
end
`;

interface WrkSummary {
  readonly requests: number;
  readonly us: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly maxUs: number;
  readonly errors: number;
}

export async function runWrk(load: LoadOptions): Promise<LoadResult> {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-wrk-'));
  const script = join(folder, 'post.lua');
  writeFileSync(script, buildScript(load));
  const run = async (seconds: number): Promise<WrkSummary> => {
    const { connections, port } = load;
    const flags = ['--threads=1', `--connections=${connections}`, `--duration=${seconds}s`, `--script=${script}`];
    const { stdout } = await promisify(execFile)('wrk', [...flags, `http://127.0.0.1:${port}`]);
    return JSON.parse(stdout.slice(stdout.lastIndexOf('{'))) as WrkSummary;
  };
  try {
    const warm = await run(WARM_UP_SECONDS);
    const { requests, us, p50Us, p99Us, maxUs, errors } = await run(load.seconds);
    return {
      requests,
      responses: requests + warm.requests,
      errors: errors + warm.errors,
      perSecond: Math.round(requests / (us / 1e6)),
      p50Ms: p50Us / 1_000,
      p99Ms: p99Us / 1_000,
      maxMs: maxUs / 1_000,
    };
  } finally {
    removeOwn(folder);
  }
}
