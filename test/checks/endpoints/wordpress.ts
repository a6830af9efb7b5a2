import { mkdirSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { quote } from '../../e2e/guide-tokens.ts';
import type { Apache } from './apache.ts';
import type { UnpackedPackages } from './debian-packages.ts';
import type { Database } from './mariadb.ts';

export const CALLBACKS_PAGE = 'docs/http-callbacks.md';

const formatConfig = (url: string, { socket, name, password }: Database): string => `<?php
define('DB_HOST', 'localhost:${socket}');
define('DB_NAME', '${name}');
define('DB_USER', '${name}');
define('DB_PASSWORD', '${password}');
define('WP_HOME', '${url}');
define('WP_SITEURL', '${url}');
define('AUTOMATIC_UPDATER_DISABLED', true);
${quote(CALLBACKS_PAGE, /define\('DISABLE_WP_CRON'.*?;/)}
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
`;

/** WordPress's own cron events look for updates. This filter ends every request before its host is resolved. */
const OFFLINE_PLUGIN = `<?php
add_filter('pre_http_request', fn () => new WP_Error('offline', 'This site makes no requests.'));
`;

/** Serves a copy of WordPress under `/NAME`, and returns its URL. */
export async function addWordPress(
  packages: UnpackedPackages,
  apache: Apache,
  name: string,
  database: Database,
): Promise<string> {
  const folder = join(apache.documentRoot, name);
  const plugins = join(folder, 'wp-content', 'mu-plugins');
  const url = `${apache.url}/${name}`;
  // The link .htaccess points into /etc, and Apache's configuration here does not read it.
  await cp(packages.find('usr/share/wordpress'), folder, {
    recursive: true,
    filter: (path) => !path.endsWith('.htaccess'),
  });
  mkdirSync(plugins);
  writeFileSync(join(plugins, 'offline.php'), OFFLINE_PLUGIN);
  writeFileSync(join(folder, 'wp-config.php'), formatConfig(url, database));
  return url;
}
