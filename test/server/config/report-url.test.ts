import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { findReportBaseUrl } from '../../../src/server/config/report-url.ts';
import { createSelfSigned } from '../../node/delivery/http/self-signed.ts';

const LOOPBACK = { address: '127.0.0.1', family: 'IPv4', internal: true };
const LINK_LOCAL = { address: 'fe80::1', family: 'IPv6', internal: false, scopeid: 2 };
const GLOBAL = { address: '2001:db8::7', family: 'IPv6', internal: false, scopeid: 0 };
const PRIVATE = { address: '172.18.0.2', family: 'IPv4', internal: false };

test('a node on all addresses names one that its targets can reach and verify', () => {
  const find = (host, interfaces, name) => {
    const certificate = name === undefined ? null : { leaf: new X509Certificate(createSelfSigned(name).cert) };
    return findReportBaseUrl({ host, port: 8000 }, { httpBasePath: '/cron' }, certificate, interfaces);
  };
  assert.equal(find('::', [LOOPBACK, GLOBAL, PRIVATE]), 'http://172.18.0.2:8000/cron');
  assert.equal(find('::', [LOOPBACK, LINK_LOCAL, GLOBAL]), 'http://[2001:db8::7]:8000/cron');
  assert.equal(find('0.0.0.0', [LOOPBACK, GLOBAL]), 'http://127.0.0.1:8000/cron');
  assert.equal(find('::', [LOOPBACK, PRIVATE], 'n1.example'), 'https://n1.example:8000/cron');
});
