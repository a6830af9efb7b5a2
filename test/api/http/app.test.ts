import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import type { FastifyReply } from 'fastify';
import { createStreamRegistry } from '../../../src/api/http/app.ts';

const RESPONSE = { status: 200, contentType: 'text/plain', headers: {}, stream: () => {} };

/** Creates a fake Fastify reply that counts calls to `end`. */
function createFakeReply(destroyed = false) {
  const raw = Object.assign(new EventEmitter(), {
    destroyed,
    writableEnded: false,
    ends: 0,
    writeHead() {},
    flushHeaders() {},
    end() {
      raw.ends += 1;
      raw.writableEnded = true;
    },
  });
  return { raw, reply: { hijack() {}, raw, request: { method: 'GET', headers: {} } } as unknown as FastifyReply };
}

test('shutdown ends open streams, and immediately ends streams opened afterwards', () => {
  const streams = createStreamRegistry();
  const first = createFakeReply();
  const late = createFakeReply();
  streams.open(first.reply, RESPONSE);
  assert.equal(first.raw.ends, 0);
  streams.endAll();
  assert.equal(first.raw.ends, 1);
  streams.open(late.reply, RESPONSE);
  assert.equal(late.raw.ends, 1);
});

test('a stream whose client disconnected before it opened is not tracked', () => {
  const streams = createStreamRegistry();
  const { raw, reply: gone } = createFakeReply(true);
  streams.open(gone, RESPONSE);
  streams.endAll();
  assert.equal(raw.ends, 0);
});
