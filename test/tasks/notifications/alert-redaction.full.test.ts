import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { NOTIFICATION_FORMATS } from '../../../src/tasks/notifications/format-names.ts';
import { randomizedTest } from '../../support/randomized.ts';
import { draft, responseOutcome } from '../scenario.ts';
import { CHAT, GroupScenario } from './group-scenario.ts';

const MAIL = { url: 'mailto:ops@example.com' };
const RECIPIENTS = [MAIL, ...NOTIFICATION_FORMATS.map((format) => ({ ...CHAT, format }))];
const ORIGIN = 'https://shop.example';

/** Returns the body of the alert. `next` replaces the callback during the attempt. */
function alertOf(request: object, response: object, onFailure: object = MAIL, next?: object) {
  const given = new GroupScenario();
  const callback = { ...draft().callback, ...request };
  const id = given.start({ name: 'sync', schedule: '* * * * *', delivery: 'at_most_once', callback, onFailure });
  const changes = { callback: { ...callback, ...next } };
  if (next !== undefined) assert.equal(given.when({ type: 'UpdateTask', version: null, changes }), null);
  given.commit(given.decideEnd(id, { ...responseOutcome(400), ...response }));
  return given.bodies[0];
}
const quote = (request: object, excerpt: string, next?: object): string =>
  /with 400: (.*)/.exec(alertOf(request, { excerpt }, MAIL, next).text)[1];

const REQUESTS = [
  (token: string) => ({ url: `${ORIGIN}/cron/${encodeURIComponent(token)}` }),
  (token: string) => ({ url: `${ORIGIN}/cron?lang=en&t=${encodeURIComponent(token)}` }),
  (token: string) => ({ url: `${ORIGIN}/cron?${encodeURIComponent(token)}` }),
];
const CREDENTIAL_REQUESTS = [
  (token: string) => ({ url: `${ORIGIN}/cron?passphrase=${encodeURIComponent(token)}` }),
  (token: string) => ({ url: `${ORIGIN}/cron?t=${encodeURIComponent(token)}`, headers: { 'x-shop': token } }),
  (token: string) => ({ headers: { 'x-shop': token } }),
  (token: string) => ({ headers: { Authorization: `Bearer ${token}` } }),
  (token: string) => ({ headers: { authorization: `Basic ${btoa(`ops:${token}`)}` } }),
  (token: string) => ({ headers: { cookie: `lang=en; id=${token}` } }),
];
const ENCODINGS = [
  (text: string) => text,
  encodeURIComponent,
  (text: string) => JSON.stringify(text).slice(1, -1).replaceAll('/', '\\/'),
  (text: string) => text.replace(/\W/g, (one) => ({ '&': '&amp;', '<': '&lt;' })[one] ?? `&#${one.charCodeAt(0)};`),
];
const RESPONSES = [{}, { status: 200, verdict: 'mismatch' }, { thrown: { errorType: 'Error' } }];

randomizedTest('no alert has a token of its request, however the target repeats or cuts it', async () => {
  // Only the token has the letters Q, J, q and z.
  const tokens = fc.stringMatching(/^Q7[QJ0-9+/=&<"_.-]{6,40}J$/);
  const passphrases = fc.stringMatching(/^[qz]{4,8}(?:[-_./][qz]{3,8}){1,4}$/);
  const secrets = fc.oneof(
    fc.tuple(tokens, fc.constantFrom(...REQUESTS, ...CREDENTIAL_REQUESTS)),
    fc.tuple(passphrases, fc.constantFrom(...CREDENTIAL_REQUESTS)),
  );
  const choices = [ENCODINGS, ENCODINGS, RESPONSES, RECIPIENTS].map((list) => fc.constantFrom(...list));
  await fc.assert(
    fc.property(
      secrets,
      fc.nat(210),
      fc.nat(40),
      ...choices,
      ([token, embed], padding, cut, inner, outer, kind, to) => {
        const parts = [token, token.slice(0, 8 + cut), token.slice(-8 - cut), token.slice(0, 4 + cut)];
        const excerpt = ['x'.repeat(padding), ...parts.map((part) => outer(inner(part)))].join(' and ');
        const body = alertOf(embed(token), { ...kind, excerpt }, to);
        assert.doesNotMatch(JSON.stringify(body), /[QJqz]/);
      },
    ),
    { numRuns: 1_000 },
  );
});

test('short values and public headers stay readable, and short credentials do not', () => {
  const url = `${ORIGIN}/v1/cron?page=1&lang=en&dry=false&pin=4711&key=abcd`;
  const headers = { 'content-type': 'application/json', authorization: 'Bearer opensesame' };
  assert.equal(quote({ url, headers }, url), `${ORIGIN}/v1/cron?page=1&lang=en&dry=false&pin=*&key=*`);
  assert.equal(quote({ url, headers }, 'Bearer opensesame as application/json'), 'Bearer * as application/json');
});

test('an alert hides the token of a callback that was replaced during the attempt', () => {
  assert.equal(quote({ url: `${ORIGIN}/?t=s3cret` }, 'bad s3cret', { url: ORIGIN }), 'bad *');
});

test('every field of a JSON notification is masked as its text is', () => {
  const request = { url: `${ORIGIN}/?t=s3cret` };
  const bodyOf = (response: object) => alertOf(request, { excerpt: 'bad s3cret', ...response }, { url: CHAT.url });
  assert.deepEqual(bodyOf({}).response, { status: 400, excerpt: 'bad *' });
  assert.deepEqual(bodyOf({ thrown: { errorType: 'No s3cret' } }).error, { type: 'No *', message: 'bad *' });
  assert.equal(bodyOf({ status: 200, verdict: 'mismatch' }).reason, 'response_rejected: bad *');
  const excerpt = 'Redirects to https://sso.example/login/4711\nGo to /login/4711?ticket=ST99';
  assert.equal(bodyOf({ status: 302, excerpt }).response.excerpt, 'Redirects to sso.example/login/*');
  assert.equal(bodyOf({ status: 401, excerpt }).response.excerpt, null);
});

test('a success notification is masked too', () => {
  const given = new GroupScenario();
  const callback = { ...draft().callback, url: `${ORIGIN}/?t=s3cret` };
  const id = given.start({ callback, onSuccess: { url: CHAT.url } });
  given.commit(given.decideEnd(id, { ...responseOutcome(200), excerpt: 'done for s3cret' }));
  assert.deepEqual(given.bodies[0].response, { status: 200, excerpt: 'done for *' });
});

test('an alert hides a binary value, another case, and the literal part beside a secret', () => {
  const request = { url: `${ORIGIN}/?k=%E9%FA%C3%99&t=abcDEFghi`, headers: { 'x-a': `\${secret:a}tok12345` } };
  assert.equal(quote(request, '%E9%FA%C3%99, abcdefghi, tok12345'), '*, *, *');
});

test('a masked word does not make an alert quote the URL of a redirect', () => {
  const excerpt = 'Redirects to https://sso.example/login?ticket=ST99';
  assert.match(alertOf({ url: `${ORIGIN}/?do=updateRedirects` }, { excerpt }).text, /with 400\n/);
});

test('a phrase of the URL is masked only as a whole', () => {
  for (const [prefix, phrase, error] of [
    ['/cron/', 'send-subscription-renewal-reminders', 'table subscription_reminders is locked'],
    ['/?route=', 'cron/database/backup', 'Database backup failed in cron'],
    ['/?route=', 'cron%2Fdatabase%2Fbackup', 'Database backup failed'],
  ])
    for (const encode of ENCODINGS)
      assert.equal(quote({ url: ORIGIN + prefix + phrase }, `${encode(phrase)}: ${error}`), `*: ${error}`);
});

test('a verdict keeps its own words, but no token that the rule quotes', () => {
  const verdict = 'Status 200, but success_if.contains failed: the body lacks';
  const response = { status: 200, verdict: 'mismatch', excerpt: `${verdict} "s3cret"\nfailed` };
  const { text } = alertOf({ url: `${ORIGIN}/?only=failed&notify=success&t=s3cret` }, response);
  assert.ok(text.includes(`(${verdict} "*"): *`), text);
});
