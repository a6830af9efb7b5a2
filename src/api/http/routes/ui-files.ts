import { hash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { extname, join, relative, sep } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { FastifyInstance } from 'fastify';
import { invariant } from '../../../lib/base/invariant.ts';
import { closeOnStall } from '../connections/backpressure.ts';
import { UI_BYTES_MAX, UI_FILES_MAX } from '../limits.ts';

/**
 * The dashboard's static files, built by `npm run ui`. They are loaded into memory at startup, so a new build does not
 * affect a running node, and path traversal is impossible.
 */
export interface UiFiles {
  /** Paths below the base path, such as `/`, `/debug` and `/assets/…`. */
  readonly paths: readonly string[];
  respond(path: string, fileRequest: FileRequest): Promise<FileResponse>;
}

interface FileRequest {
  readonly acceptEncoding: string | undefined;
  readonly ifNoneMatch: string | undefined;
}

interface FileResponse {
  readonly status: 200 | 304 | 404;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | string;
}

interface UiFile {
  readonly content: Buffer;
  readonly contentType: string;
  readonly etag: string;
  readonly cacheControl: string;
  /** The gzipped content, computed on first request. */
  compressed: Promise<Buffer> | null;
}

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.woff2': 'font/woff2',
  '.txt': 'text/plain; charset=utf-8',
};
const PRECOMPRESSED_TYPES = ['image/png', 'font/woff2'];

/**
 * The Content Security Policy forbids inline scripts and other hosts, so a callback response shown in the dashboard
 * cannot run as code (XSS).
 */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self' data:",
  "font-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

const SECURITY_HEADERS = {
  'content-security-policy': CONTENT_SECURITY_POLICY,
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
};

const PAGES: Readonly<Record<string, string>> = {
  'index.html': '/',
  'debug.html': '/debug',
  'sandbox.html': '/sandbox',
};

/** The build puts a content hash into the names of assets, so they never change. */
const isImmutable = (path: string): boolean => path.startsWith('/assets/');

const compress = promisify(gzip);

export function readUiFiles(directory: string | null): UiFiles {
  if (directory === null) return notBuiltFallback;
  const files = new Map<string, UiFile>();
  let bytes = 0;
  for (const name of listFiles(directory)) {
    const contentType = CONTENT_TYPES[extname(name)];
    // The standalone pages are single files with inline scripts, which the Content Security Policy forbids.
    if (contentType === undefined || name.startsWith('alone/')) continue;
    const content = readFileSync(join(directory, name));
    bytes += content.length;
    const path = PAGES[name] ?? `/${name}`;
    files.set(path, {
      content,
      contentType,
      etag: `"${hash('sha256', content, 'base64url').slice(0, 22)}"`,
      cacheControl: isImmutable(path) ? 'public, max-age=31536000, immutable' : 'no-cache',
      compressed: null,
    });
  }
  // A directory that exceeds the limits is not an xcron build.
  if (!files.has('/') || files.size > UI_FILES_MAX || bytes > UI_BYTES_MAX) return notBuiltFallback;
  return {
    paths: [...files.keys()],
    async respond(path, { acceptEncoding, ifNoneMatch }) {
      const file = files.get(path);
      invariant(file !== undefined, 'I10', `${path} was not read`);
      const headers = {
        ...SECURITY_HEADERS,
        'content-type': file.contentType,
        'cache-control': file.cacheControl,
        etag: file.etag,
        vary: 'accept-encoding',
      };
      if (ifNoneMatch?.includes(file.etag) === true) return { status: 304, headers, body: '' };
      const skipCompression = PRECOMPRESSED_TYPES.includes(file.contentType) || !/\bgzip\b/.test(acceptEncoding ?? '');
      if (skipCompression) return { status: 200, headers, body: file.content };
      file.compressed ??= compress(file.content);
      return { status: 200, headers: { ...headers, 'content-encoding': 'gzip' }, body: await file.compressed };
    },
  };
}

function listFiles(directory: string): readonly string[] {
  try {
    return readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(directory, join(entry.parentPath, entry.name)).split(sep).join('/'));
  } catch {
    return [];
  }
}

const BUILD_INSTRUCTIONS = `xcron serves its API here, but the dashboard is not built yet.

In a clone, "npm run ui" builds it, and "npm start" does so automatically. Then restart this node.
The API is described in openapi.json.
`;

/** The fallback when the dashboard is not built. The API works without it, so visitors get build instructions. */
const notBuiltFallback: UiFiles = {
  paths: Object.values(PAGES),
  respond: async () => ({
    status: 404,
    headers: { ...SECURITY_HEADERS, 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-cache' },
    body: BUILD_INSTRUCTIONS,
  }),
};

/**
 * Registers one route per dashboard file. The files contain no data and need no authentication; the API authenticates
 * the dashboard's requests.
 */
export function serveUi(
  scope: FastifyInstance,
  ui: UiFiles,
  basePath: string,
  { isClosing, stallTimeoutMs }: { readonly isClosing: () => boolean; readonly stallTimeoutMs: number },
): void {
  const connectionHeader = () => (isClosing() ? { connection: 'close' } : {});
  const redirect = (from: string, location: string) =>
    scope.get(from, (_request, reply) => {
      reply.hijack();
      reply.raw.writeHead(308, { location, 'content-length': 0, ...connectionHeader() }).end();
    });
  for (const path of ui.paths) {
    scope.get(basePath + path, (request, reply) => {
      const { 'accept-encoding': acceptEncoding, 'if-none-match': ifNoneMatch } = request.headers;
      const fileRequest = { acceptEncoding: String(acceptEncoding ?? ''), ifNoneMatch };
      void ui.respond(path, fileRequest).then(({ status, headers, body }) => {
        const length = status === 304 ? {} : { 'content-length': Buffer.byteLength(body) };
        reply.hijack();
        reply.raw.writeHead(status, { ...headers, ...length, ...connectionHeader() }).end(body);
        closeOnStall(reply.raw, request.raw.socket, stallTimeoutMs);
      });
    });
  }
  // Redirect a page address with a trailing slash, under which the page's relative links would break.
  for (const page of ui.paths.filter((path) => path !== '/' && !path.includes('.')))
    redirect(`${basePath}${page}/`, `..${page}`);
  // The dashboard's links are relative, so they work only if the address of the start page ends with a slash.
  const last = basePath.split('/').at(-1);
  if (last !== undefined && last !== '') redirect(basePath, `${last}/`);
}
