import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram } from '../../../ops/tools/system-tools.ts';
import { createTempDir } from '../../bench/own-servers.ts';
import { startServer } from '../endpoints/server-process.ts';

interface GatewayRequest {
  readonly path: string;
  readonly status: number;
  /** The serial number of the client certificate. */
  readonly serial: string;
  readonly runId: string;
  readonly term: string;
  readonly atSeconds: number;
}

/** nginx with a private CA. Its target port requires a client certificate, and its login port does not. */
export interface Gateway {
  readonly caFile: string;
  /** Writes tls.key and tls.crt to the directory, and returns the serial number. */
  issueCertificate(directory: string): string;
  findRequests(path: string): readonly GatewayRequest[];
}

interface GatewayOptions {
  readonly targetPort: number;
  readonly loginPort: number;
  readonly upstreamUrl: string;
}

/** Keep-alive and session resumption are enabled, because either could preserve a replaced certificate. */
const formatConfig = ({ targetPort, loginPort, upstreamUrl }: GatewayOptions): string => `
daemon off;
pid nginx.pid;
error_log stderr notice;
events { worker_connections 2000; }
http {
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
  log_format requests escape=json '{"path":"$request_uri","status":$status,"serial":"$ssl_client_serial",'
    '"runId":"$http_webhook_id","term":"$http_xcron_term","atSeconds":$msec}';
  access_log access.log requests;
  ssl_certificate tls.crt;
  ssl_certificate_key tls.key;
  ssl_protocols TLSv1.2 TLSv1.3;
  ssl_session_cache shared:sessions:1m;
  server {
    listen 127.0.0.1:${loginPort} ssl;
    location = /token { proxy_pass ${upstreamUrl}; }
  }
  server {
    listen 127.0.0.1:${targetPort} ssl;
    ssl_client_certificate ca.crt;
    ssl_verify_client on;
    location / { proxy_pass ${upstreamUrl}; }
  }
}`;

function createCertificate(cwd: string, name: string, ...flags: readonly string[]): string {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', `${name}.key`];
  const certificate = ['-x509', '-days', '90', '-subj', `/CN=${name}`, '-out', `${name}.crt`];
  execFileSync('openssl', ['req', ...key, ...certificate, ...flags], { cwd, stdio: 'pipe' });
  return new X509Certificate(readFileSync(join(cwd, `${name}.crt`))).serialNumber;
}

export async function startGateway(cleanup: AsyncDisposableStack, options: GatewayOptions): Promise<Gateway> {
  const root = createTempDir(cleanup, 'gateway');
  const caFile = join(root, 'ca.crt');
  const leaf = ['-CA', caFile, '-CAkey', join(root, 'ca.key'), '-addext', 'basicConstraints=CA:FALSE'];
  createCertificate(root, 'ca');
  createCertificate(root, 'tls', ...leaf, '-addext', 'subjectAltName=IP:127.0.0.1');
  writeFileSync(join(root, 'nginx.conf'), formatConfig(options));
  await startServer(cleanup, {
    program: findProgram('nginx') ?? 'nginx',
    args: ['-p', root, '-c', 'nginx.conf', '-e', 'stderr'],
    env: {},
    readyText: 'start worker process',
  });
  return {
    caFile,
    issueCertificate: (directory) => createCertificate(directory, 'tls', ...leaf),
    findRequests: (path) =>
      readFileSync(join(root, 'access.log'), 'utf8')
        .split('\n')
        .slice(0, -1)
        .map((line): GatewayRequest => JSON.parse(line))
        .filter((request) => request.path === path),
  };
}
