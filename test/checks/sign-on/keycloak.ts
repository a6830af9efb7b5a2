/** Runs Keycloak, from the distribution that its makers publish on Maven Central. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MAVEN, programOf } from '../../../ops/tools/system-tools.ts';
import { spawnServer } from '../../bench/own-servers.ts';
import { sendJson } from '../../harness/client.ts';
import { captureChildOutput } from '../../harness/node-process.ts';
import { reservePort } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import { ROOT } from '../../support/project-files.ts';

export const KEYCLOAK_VERSION = '26.4.7';
export const PASSWORD = 'the-password-of-everyone';
const REALM = 'company';
const CACHE = join(ROOT, 'node_modules', '.cache', 'keycloak');
/** The first start also builds the server, which takes minutes on a loaded machine. */
const START_TIMEOUT_MS = 900_000;
/** Only the quick compiler, because the server lives for minutes. */
const JAVA_OPTIONS = '-Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC';

export interface Keycloak {
  readonly issuer: string;
  /** Creates the realm from a RealmRepresentation of the Admin REST API. */
  createRealm(realm: object): Promise<void>;
  removeFromGroup(username: string, group: string): Promise<void>;
  disable(username: string): Promise<void>;
}

function install(): string {
  const home = join(CACHE, `keycloak-${KEYCLOAK_VERSION}`);
  // An interrupted installation leaves no marker, so the next call repeats it.
  const marker = join(home, '.installed');
  if (existsSync(marker)) return home;
  mkdirSync(CACHE, { recursive: true });
  const artifact = `-Dartifact=org.keycloak:keycloak-quarkus-dist:${KEYCLOAK_VERSION}:tar.gz`;
  const flags = ['--batch-mode', '--quiet', 'dependency:copy', artifact, `-DoutputDirectory=${CACHE}`];
  execFileSync(programOf(MAVEN), flags, { cwd: CACHE, encoding: 'utf8' });
  execFileSync('tar', ['-xzf', `keycloak-quarkus-dist-${KEYCLOAK_VERSION}.tar.gz`], { cwd: CACHE });
  writeFileSync(marker, '');
  return home;
}

/** The certificate must name `localhost`. People and nodes use HTTPS, and only the administration uses HTTP. */
export async function startKeycloak(
  cleanup: AsyncDisposableStack,
  certificateFile: string,
  keyFile: string,
): Promise<Keycloak> {
  const httpPort = await reservePort();
  const httpsPort = await reservePort();
  const publicUrl = `https://localhost:${httpsPort}`;
  const adminUrl = `http://127.0.0.1:${httpPort}`;
  const env = {
    PATH: process.env.PATH,
    JAVA_OPTS: JAVA_OPTIONS,
    KC_DB: 'dev-mem',
    KC_HTTP_HOST: '127.0.0.1',
    KC_HTTP_PORT: String(httpPort),
    KC_HTTPS_PORT: String(httpsPort),
    KC_HOSTNAME: publicUrl,
    KC_HTTPS_CERTIFICATE_FILE: certificateFile,
    KC_HTTPS_CERTIFICATE_KEY_FILE: keyFile,
    KC_BOOTSTRAP_ADMIN_USERNAME: 'admin',
    KC_BOOTSTRAP_ADMIN_PASSWORD: PASSWORD,
  };
  const child = spawnServer(cleanup, join(install(), 'bin', 'kc.sh'), ['start-dev'], { env, stdio: 'pipe' });
  const { output } = captureChildOutput(child);
  await until(() => output().includes('Listening on') || child.exitCode !== null, output, START_TIMEOUT_MS);
  if (child.exitCode !== null) throw new Error(`Keycloak did not start:\n${output()}`);

  /** Signs in for each request, because an admin's token lasts only a minute. */
  async function authorize(): Promise<Record<string, string>> {
    const login = { grant_type: 'password', client_id: 'admin-cli', username: 'admin', password: PASSWORD };
    const url = `${adminUrl}/realms/master/protocol/openid-connect/token`;
    const response = await fetch(url, { method: 'POST', body: new URLSearchParams(login) });
    const { access_token } = (await response.json()) as { readonly access_token: string };
    return { authorization: `Bearer ${access_token}` };
  }

  async function write(method: string, path: string, body: object = {}): Promise<void> {
    const headers = { ...(await authorize()), 'content-type': 'application/json' };
    const response = await fetch(`${adminUrl}/admin/realms${path}`, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path} returned ${response.status}: ${await response.text()}`);
  }

  async function findId(search: string): Promise<string | undefined> {
    const url = `${adminUrl}/admin/realms/${REALM}/${search}&exact=true`;
    const [found] = await sendJson<readonly { readonly id: string }[]>('GET', url, undefined, await authorize());
    return found?.id;
  }

  const findUserPath = async (username: string): Promise<string> =>
    `/${REALM}/users/${await findId(`users?username=${username}`)}`;

  return {
    issuer: `${publicUrl}/realms/${REALM}`,
    createRealm: (realm) => write('POST', '', { realm: REALM, enabled: true, ...realm }),
    async removeFromGroup(username, group) {
      await write('DELETE', `${await findUserPath(username)}/groups/${await findId(`groups?search=${group}`)}`);
    },
    async disable(username) {
      await write('PUT', await findUserPath(username), { enabled: false });
    },
  };
}
