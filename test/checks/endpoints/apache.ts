import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { reservePort } from '../../harness/ports.ts';
import type { UnpackedPackages } from './debian-packages.ts';
import { createSharedDirectory, startServer } from './server-process.ts';

/** Apache with mod_php, serving the directory `pages`. */
export interface Apache {
  readonly url: string;
  readonly documentRoot: string;
  /** Returns the lines that the pages have recorded for the requests with `?job=NAME`. */
  readJournal(job: string): readonly string[];
}

const MODULES = ['mpm_prefork', 'authz_core', 'filter', 'deflate', 'env'];
const NOBODY = '#65534';

/** xcron sends no `accept-encoding`, so `force-gzip` stands for a server that compresses regardless. */
const formatApacheConfig = (packages: UnpackedPackages, folder: string, port: number): string => `
${MODULES.map((name) => `LoadModule ${name}_module ${packages.find(`usr/lib/apache2/modules/mod_${name}.so`)}`).join('\n')}
LoadModule php_module ${packages.find('usr/lib/apache2/modules/libphp*.so')}
ServerName 127.0.0.1
Listen 127.0.0.1:${port}
User ${NOBODY}
Group ${NOBODY}
DefaultRuntimeDir ${folder}
PidFile apache.pid
ErrorLog "|/bin/cat"
DocumentRoot pages
PHPIniDir ${folder}
SetEnv JOURNALS ${join(folder, 'journals')}
<Files "*.php">
  SetHandler application/x-httpd-php
</Files>
<If "%{QUERY_STRING} =~ /gzip/">
  SetOutputFilter DEFLATE
  SetEnv force-gzip 1
</If>
`;

const formatPhpConfig = (packages: UnpackedPackages): string => `
extension_dir = ${dirname(packages.find('usr/lib/php/*/mysqli.so'))}
extension = mysqlnd
extension = mysqli
extension = ctype
display_errors = Off
sendmail_path = /bin/true
`;

export async function startApache(cleanup: AsyncDisposableStack, packages: UnpackedPackages): Promise<Apache> {
  const folder = createSharedDirectory(cleanup, 'apache');
  const documentRoot = join(folder, 'pages');
  const journals = join(folder, 'journals');
  const port = await reservePort();
  cpSync(join(import.meta.dirname, 'pages'), documentRoot, { recursive: true });
  mkdirSync(journals);
  chmodSync(journals, 0o777);
  writeFileSync(join(folder, 'apache.conf'), formatApacheConfig(packages, folder, port));
  writeFileSync(join(folder, 'php.ini'), formatPhpConfig(packages));
  await startServer(cleanup, {
    program: packages.find('usr/sbin/apache2'),
    args: ['-d', folder, '-f', 'apache.conf', '-D', 'FOREGROUND'],
    // The empty value keeps PHP from reading the settings of an installed PHP.
    env: { ...packages.env, PHP_INI_SCAN_DIR: '' },
    readyText: 'resuming normal operations',
  });
  return {
    url: `http://127.0.0.1:${port}`,
    documentRoot,
    readJournal(job) {
      const file = join(journals, job);
      return existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n') : [];
    },
  };
}
