import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { runChild, runPreparation } from '../../src/cli/launch/child.mjs';

/** A program that the tests run, and that npm cannot install. */
export interface SystemTool {
  readonly command: string;
  /** Another program that also serves, if it is already installed. */
  readonly substitute?: string;
  readonly debianPackage: string;
  /** How to install the program on a machine without apt. */
  readonly installHint: string;
  readonly neededFor: string;
  /** An environment variable with the path of the program, if it is not on PATH. */
  readonly variable?: string;
}

export const NATS_SERVER: SystemTool = {
  command: 'nats-server',
  debianPackage: 'nats-server',
  installHint:
    'install it ("brew install nats-server", or a release from its project), or name the program in XCRON_NATS_SERVER',
  neededFor: 'nodes that talk to each other',
  variable: 'XCRON_NATS_SERVER',
};

/** The headless shell is the same browser without its user interface, which costs CPU time for each new context. */
export const CHROMIUM: SystemTool = {
  command: 'chromium-headless-shell',
  substitute: 'chromium',
  debianPackage: 'chromium-headless-shell',
  installHint: 'install it ("brew install --cask chromium"), or name a Chromium or Chrome in XCRON_CHROMIUM',
  neededFor: 'the pages in a real browser',
  variable: 'XCRON_CHROMIUM',
};

/** The reverse proxy of several release checks. */
export const NGINX: SystemTool = {
  command: 'nginx',
  debianPackage: 'nginx-light',
  installHint: 'install it ("brew install nginx")',
  neededFor: 'workers behind a load balancer',
};

/** Downloads Keycloak. Its Debian package also brings the Java runtime that Keycloak needs. */
export const MAVEN: SystemTool = {
  command: 'mvn',
  debianPackage: 'maven',
  installHint: 'install it ("brew install maven")',
  neededFor: 'a real identity provider',
};

export const OPENSSL: SystemTool = {
  command: 'openssl',
  debianPackage: 'openssl',
  installHint: 'install it ("brew install openssl")',
  neededFor: 'the certificate of the load balancer',
};

export const AIOSMTPD: SystemTool = {
  command: 'aiosmtpd',
  debianPackage: 'python3-aiosmtpd',
  installHint: 'run the check in a Debian container',
  neededFor: 'alerts through a real SMTP server',
};

/** Debian's build reads its templates from `/usr/share`, so it does not run from an unpacked package. */
export const ALERTMANAGER: SystemTool = {
  command: 'prometheus-alertmanager',
  substitute: 'alertmanager',
  debianPackage: 'prometheus-alertmanager',
  installHint: 'run the check in a Debian container',
  neededFor: 'paging a team',
};

/** The programs that the full tier needs, beyond standard ones such as bash and tar. */
export const SYSTEM_TOOLS: readonly SystemTool[] = [
  {
    command: 'strace',
    debianPackage: 'strace',
    installHint: 'it exists for Linux only: run the tests in a Linux container',
    neededFor: 'counting fdatasync calls',
  },
  {
    command: 'flock',
    debianPackage: 'util-linux',
    installHint: 'it exists for Linux only: run the tests in a Linux container',
    neededFor: 'a file that another program has locked',
  },
  {
    command: 'prlimit',
    debianPackage: 'util-linux',
    installHint: 'it exists for Linux only: run the tests in a Linux container',
    neededFor: 'a full disk',
  },
  {
    command: 'curl',
    debianPackage: 'curl',
    installHint: 'install it ("brew install curl")',
    neededFor: 'the commands in the README',
  },
  {
    command: 'python3',
    debianPackage: 'python3',
    installHint: 'install Python 3.15 ("brew install python")',
    neededFor: 'the client for Python',
  },
  NATS_SERVER,
  CHROMIUM,
];

export interface HostMachine {
  readonly isRoot: boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
  has(command: string): boolean;
  run(command: string, args: readonly string[]): Promise<number>;
  print(line: string): void;
}

/**
 * Installs missing programs if possible, and otherwise prints the install command. A test is never skipped because a
 * program is missing.
 */
export async function ensureSystemTools(
  tools: readonly SystemTool[],
  machine: HostMachine,
  messagePrefix = 'the tests need',
): Promise<boolean> {
  const isInstalled = ({ command, substitute, variable }: SystemTool): boolean =>
    (variable !== undefined && (machine.environment[variable] ?? '') !== '') ||
    machine.has(command) ||
    (substitute !== undefined && machine.has(substitute));
  const missing = tools.filter((tool) => !isInstalled(tool));
  if (missing.length === 0) return true;
  const names = missing.map((tool) => `${tool.command} (${tool.neededFor})`).join(', ');
  if (!machine.has('apt-get')) {
    machine.print(`${messagePrefix} ${names}`);
    for (const tool of missing) machine.print(`${tool.command}: ${tool.installHint}`);
    return false;
  }
  const packages = missing.map((tool) => tool.debianPackage);
  if (!machine.isRoot) {
    machine.print(`${messagePrefix} ${names}: run "sudo apt-get install ${packages.join(' ')}" and try again`);
    return false;
  }
  machine.print(`${messagePrefix} ${names}: installing with apt-get …`);
  const updated = await machine.run('apt-get', ['-q', 'update']);
  const installed = await machine.run('apt-get', ['-q', 'install', '-y', '--no-install-recommends', ...packages]);
  const stillMissing = missing.filter((tool) => !isInstalled(tool));
  if (stillMissing.length === 0) return true;
  machine.print(
    `apt-get could not install ${packages.join(' ')} (update: exit ${updated}, install: exit ${installed}): see above`,
  );
  return false;
}

export const localMachine: HostMachine = {
  isRoot: process.getuid?.() === 0,
  environment: process.env,
  has: (command) => findProgram(command) !== null,
  run: (command, args) =>
    runPreparation(() =>
      runChild(command, args, { stdio: ['ignore', 2, 2], env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } }),
    ),
  print: (line) => process.stderr.write(`xcron: ${line}\n`),
};

/** Returns the program to run for a tool. If it is missing, the result is its name, for the error message. */
export const programOf = ({ command, substitute = command, variable = '' }: SystemTool): string =>
  process.env[variable] || (findProgram(command) ?? findProgram(substitute) ?? command);

/** Debian installs servers into folders that are only on root's PATH. */
const SERVER_FOLDERS = ['/usr/local/sbin', '/usr/sbin'];

/** Returns the path of an executable, or null if it is not found. */
export function findProgram(command: string, path = process.env.PATH ?? ''): string | null {
  for (const folder of [...path.split(delimiter), ...SERVER_FOLDERS]) {
    const program = join(folder, command);
    try {
      accessSync(program, constants.X_OK);
      return program;
    } catch {
      // Try the next directory.
    }
  }
  return null;
}
