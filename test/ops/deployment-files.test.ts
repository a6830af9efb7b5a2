import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { parse } from 'yaml';
import { EXIT_CODES } from '../../src/cli/action.ts';
import { nodeFlags } from '../../src/cli/launch/runtime.mjs';
import { FINAL_RESULTS_TIMEOUT_MS, STOP_TIMEOUT_MS } from '../../src/node/limits.ts';
import { SETTING_NAMES, SETTINGS, toEnvVarName } from '../../src/server/config/settings.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { ROOT, readProjectFile } from '../support/project-files.ts';
import { validateEnvironment } from './validate-settings.ts';

/**
 * The deployment files must be consistent with the code: settings, flags, exit codes, and the time that a node needs to
 * shut down.
 */
const FLAGS = nodeFlags(['serve']);
const SECRETS = SETTING_NAMES.filter((name) => 'secret' in SETTINGS[name]).map(toEnvVarName);

interface Service {
  readonly image: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly volumes: readonly string[];
  readonly ports?: readonly string[];
  readonly build?: { readonly context: string; readonly dockerfile: string };
  readonly pull_policy: string;
  readonly logging: { readonly options: Readonly<Record<string, string>> };
  readonly restart: string;
  readonly stop_grace_period: string;
}

const parseAssignments = (text: string): Record<string, string> =>
  Object.fromEntries([...text.matchAll(/\b([A-Z][A-Z_]+)=(\S*)/g)].map(([, name, value]) => [name, value]));

describe('the systemd unit', () => {
  const unit = readProjectFile('ops/systemd/xcron.service');
  const directive = (key: string) =>
    [...unit.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value = '']) => value).join(' ');

  test('the systemd unit starts the launcher with the V8 flags', () => {
    assert.equal(directive('ExecStart'), `node ${FLAGS.join(' ')} /opt/xcron/src/cli/xcron.mjs serve`);
  });
  test('the systemd unit does not restart after unrecoverable exit codes', () => {
    assert.equal(directive('Restart'), 'on-failure');
    const prevented = directive('RestartPreventExitStatus').split(' ').map(Number);
    assert.deepEqual(prevented, [EXIT_CODES.usage, EXIT_CODES.invariantBroken, EXIT_CODES.storage]);
  });
  test('the systemd stop timeout is long enough for in-flight callbacks', () => {
    assert.ok(Number(directive('TimeoutStopSec')) * 1_000 > STOP_TIMEOUT_MS + FINAL_RESULTS_TIMEOUT_MS);
  });
  test('the systemd unit sets only valid settings', () => {
    const { NODE_COMPILE_CACHE: _, ...environment } = parseAssignments(directive('Environment'));
    assert.deepEqual(
      validateEnvironment({ ...environment, ...parseAssignments(readProjectFile('ops/systemd/xcron.env.example')) }),
      [],
    );
    assert.equal(environment.XCRON_DATA_DIR, `%S/${directive('StateDirectory')}`);
  });
});

describe('both systemd units', () => {
  // The check `systemd` tests the effect of these directives.
  for (const [name, ...own] of [
    ['xcron', 'ReadWritePaths=-/var/backups/xcron'],
    ['xcron-cron', 'Restart=always', 'KillMode=process'],
  ])
    test(`${name}.service survives restarts, a lack of memory and a missing environment file`, () => {
      const lines = readProjectFile(`ops/systemd/${name}.service`).split('\n');
      for (const line of ['StartLimitIntervalSec=0', 'OOMPolicy=continue', 'Wants=network-online.target', ...own])
        assert.ok(lines.includes(line), line);
      assert.ok(lines.some((line) => line.startsWith('EnvironmentFile=-/')));
    });
});

describe('the Docker image', () => {
  const dockerfile = readProjectFile('ops/Dockerfile');
  const instructions = dockerfile
    .replace(/\\\n/g, ' ')
    .split('\n')
    .filter((line) => /^[A-Z]+ /.test(line));
  const lastInstruction = (name: string) =>
    instructions.findLast((line) => line.startsWith(`${name} `))?.slice(name.length + 1) ?? '';
  const environment = parseAssignments(lastInstruction('ENV'));

  test('the Dockerfile copies only paths that exist', () => {
    const copied = instructions
      .filter((line) => /^COPY (?!--from)/.test(line))
      .flatMap((line) => line.split(/\s+/).slice(1, -1));
    for (const path of copied) assert.ok(existsSync(join(ROOT, path)), path);
    assert.ok(copied.includes('.'));
  });
  test('the Docker image runs Node directly, with the V8 flags and as a non-root user', () => {
    assert.deepEqual(JSON.parse(lastInstruction('ENTRYPOINT')), ['node', ...FLAGS, '/opt/xcron/src/cli/xcron.mjs']);
    assert.deepEqual(JSON.parse(lastInstruction('CMD')), ['serve']);
    assert.equal(lastInstruction('USER'), 'node');
    assert.equal(lastInstruction('STOPSIGNAL'), 'SIGTERM');
    assert.equal(lastInstruction('VOLUME'), environment.XCRON_DATA_DIR);
  });
  test('the Docker image sets only valid settings, and no API token', () => {
    assert.deepEqual(validateEnvironment({ ...environment, XCRON_API_TOKEN: 'given-at-the-start' }), []);
    assert.match(validateEnvironment(environment).join(), /no API token is set/);
  });
  for (const [status, scheme, code, quote = '', end = ''] of [
    [200, 'http', 0],
    [503, 'http', 1],
    [200, 'https', 0],
    [200, 'http', 0, '"', '\r'],
  ] as const) {
    test(`the Docker health check reports ${code === 0 ? 'well' : 'ill'} when /livez responds with ${status} over ${scheme}${quote && ', with quoted variables'}`, async (t) => {
      const paths: (string | undefined)[] = [];
      const handler: RequestListener = (request, response) => {
        paths.push(request.url);
        response.writeHead(status).end();
      };
      const server =
        scheme === 'http' ? createServer(handler) : createSecureServer(createSelfSigned('localhost'), handler);
      server.listen(0, '127.0.0.1');
      t.after(() => server.close());
      await once(server, 'listening');
      const [, command = ''] = /CMD (\[.*\])$/.exec(lastInstruction('HEALTHCHECK')) ?? [];
      const [program, ...args]: readonly string[] = JSON.parse(command);
      assert.equal(program, 'node');
      const { port } = server.address() as AddressInfo;
      const probe = spawn(process.execPath, args, {
        env: {
          XCRON_HTTP_PORT: `${quote}${port}${quote}${end}`,
          XCRON_HTTP_BASE_PATH: `${quote}/x${quote}${end}`,
          XCRON_TLS_CERT: scheme === 'http' ? end : '/cert.pem',
        },
      });
      assert.deepEqual(await once(probe, 'exit'), [code, null]);
      assert.deepEqual(paths, ['/x/livez']);
    });
  }
});

/** Expands variables as Compose does if only the required ones are set. */
const interpolate = (environment: Readonly<Record<string, string>>) =>
  Object.fromEntries(
    Object.entries(environment).map(([name, value]) => [
      name,
      value.replace(/\$\{\w+:\?[^}]*\}/, 'f'.repeat(32)).replace(/\$\{\w+:-([^}]*)\}/, '$1'),
    ]),
  );

for (const folder of ['ops/docker', 'ops/compose']) {
  describe(`the nodes of ${folder}`, () => {
    const dockerfile = readProjectFile('ops/Dockerfile');
    const services = Object.values<Service>(parse(readProjectFile(`${folder}/compose.yaml`), { merge: true }).services);
    const nodes = services.filter(({ ports }) => ports !== undefined);

    test('have valid settings, and link to their port on the host', () => {
      assert.ok(nodes.length > 0);
      for (const { environment, ports } of nodes) {
        const variables = { ...parseAssignments(dockerfile), ...interpolate(environment) };
        assert.deepEqual(validateEnvironment(variables), []);
        assert.deepEqual(ports, [`${new URL(variables.XCRON_DASHBOARD_URL).host}:${SETTINGS.httpPort.fallback}`]);
      }
    });
    test('have time for in-flight callbacks, return after a reboot, and rotate their logs', () => {
      for (const { stop_grace_period: grace, restart, logging } of nodes) {
        assert.ok(Number(/^(\d+)s$/.exec(grace)?.[1]) * 1_000 > STOP_TIMEOUT_MS + FINAL_RESULTS_TIMEOUT_MS);
        assert.equal(restart, 'unless-stopped');
        assert.match(logging.options['max-size'], /^\d+m$/);
      }
    });
    test("mount volumes only on directories of the image's user", () => {
      const owned = /install -d -o node .* 0700 (.*)/.exec(dockerfile)?.[1]?.split(' ') ?? [];
      for (const volume of nodes.flatMap(({ volumes }) => volumes))
        assert.ok(owned.includes(volume.split(':')[1]), volume);
    });
    test('build their image once, and never pull one of that name', () => {
      assert.deepEqual(
        services.flatMap(({ build }) => (build ? join(folder, build.context, build.dockerfile) : [])),
        ['ops/Dockerfile'],
      );
      for (const service of services.filter(({ image }) => image === 'xcron'))
        assert.equal(service.pull_policy, 'never');
    });
  });
}

describe('the compose file', () => {
  const folder = 'ops/compose';
  const compose = parse(readProjectFile(`${folder}/compose.yaml`), { merge: true });
  const env = readProjectFile(`${folder}/env.example`);
  const services: readonly (readonly [string, Service])[] = Object.entries(compose.services);
  const nodes = services.filter(([, { image }]) => image === 'xcron');
  const brokers = services.filter(([, { image }]) => image !== 'xcron').map(([name]) => name);

  test('the compose file has three nodes that bootstrap one cluster with valid settings', () => {
    const image = parseAssignments(/^ENV (.*)$/m.exec(readProjectFile('ops/Dockerfile'))?.[1] ?? '');
    assert.equal(nodes.length, 3);
    for (const [name, { environment }] of nodes) {
      assert.deepEqual(validateEnvironment({ ...image, ...interpolate(environment) }), [], name);
      const { XCRON_NODE_ID: id, XCRON_PEERS: peers, XCRON_NATS_URL: urls } = environment;
      assert.equal(id, name);
      assert.equal(environment.XCRON_HTTP_URL, `http://${name}:${SETTINGS.httpPort.fallback}`);
      assert.deepEqual(
        peers?.split(','),
        nodes.map(([node]) => node),
      );
      assert.deepEqual(
        urls?.split(','),
        brokers.map((broker) => `nats://${broker}:4222`),
      );
    }
  });
  test('the compose file takes every secret from .env, and the example file lists each of them', () => {
    const referenced = new Set<string>();
    for (const [name, { environment }] of services) {
      for (const [variable, value] of Object.entries(environment)) {
        if (SECRETS.includes(variable)) assert.match(value, new RegExp(`^\\$\\{${variable}:\\?[^}]+\\}$`), name);
        for (const [, from = ''] of value.matchAll(/\$\{(\w+)/g)) referenced.add(from);
      }
    }
    assert.deepEqual([...referenced].sort(), Object.keys(parseAssignments(env)).sort());
    assert.ok(Object.values(parseAssignments(env)).every((value) => value === ''));
    assert.ok(readProjectFile('.gitignore').split('\n').includes('.env'));
    assert.ok(readProjectFile('.dockerignore').split('\n').includes('**/.env'));
  });
  test('the compose file gives each node its own data volume', () => {
    const data = parseAssignments(readProjectFile('ops/Dockerfile')).XCRON_DATA_DIR;
    for (const [name, { volumes }] of nodes) assert.deepEqual(volumes, [`${name}:${data}`]);
    assert.deepEqual(
      Object.keys(compose.volumes),
      nodes.map(([name]) => name),
    );
  });
  test('the compose file connects all NATS servers to each other', () => {
    const configuration = readProjectFile(`${folder}/nats.conf`);
    for (const broker of brokers) {
      const routes = Object.entries<string>(compose.services[broker].environment).filter(([name]) =>
        /^NATS_ROUTE_\d$/.test(name),
      );
      assert.deepEqual(
        routes.map(([, url]) => /@(\w+):6222$/.exec(url)?.[1]),
        brokers,
      );
      for (const [name] of routes) assert.ok(configuration.includes(`$${name}`), name);
    }
    for (const [, variable = ''] of configuration.matchAll(/\$([A-Z_]+[A-Z\d_]*)\b(?!\.)/g)) {
      if (variable === 'SRV') continue;
      for (const broker of brokers) assert.ok(compose.services[broker].environment[variable] !== undefined, variable);
    }
  });
});
