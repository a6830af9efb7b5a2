import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { Webhook } from 'standardwebhooks';
import { type VerifyOptions, verifyCallback, verifyCallbackAsync } from '../../src/webhook/webhook.ts';

const KEY = Buffer.alloc(32, 0xfb);
const SECRET = KEY.toString('base64');
const NOW = new Date('2027-01-01T00:00:00Z');
const BODY = '{"who":"Zoë"}';

const sign = (body: string) => ({
  'webhook-id': 'run-1',
  'webhook-timestamp': String(NOW.getTime() / 1_000),
  'webhook-signature': new Webhook(SECRET).sign('run-1', NOW, body),
});

for (const verifier of [verifyCallback, verifyCallbackAsync])
  describe(verifier.name, () => {
    const verify = async (changes: Partial<VerifyOptions>) =>
      verifier({ headers: sign(BODY), body: BODY, secret: SECRET, now: NOW, ...changes });

    test('a signed body is accepted as text or bytes, with any form of the secret', async () => {
      for (const body of [BODY, Buffer.from(`--${BODY}`).subarray(2)])
        for (const secret of [SECRET, `whsec_${SECRET}\n`, KEY.toString('base64url'), [btoa('old'), SECRET]])
          assert.deepEqual((await verify({ body, secret })).json, { who: 'Zoë' });
    });

    test('a signature is rejected if any byte differs, or if it is malformed', async () => {
      const digest = Buffer.from(sign(BODY)['webhook-signature'].slice(3), 'base64');
      const changed = [...digest].map((byte, index) => Buffer.from(digest.with(index, byte ^ 1)).toString('base64'));
      for (const text of [...changed, digest.subarray(0, 31).toString('base64'), '', 'a', '%%%']) {
        const headers = { ...sign(BODY), 'webhook-signature': `v1,${text}` };
        await assert.rejects(verify({ headers }), { code: 'signature_wrong' });
      }
    });

    test('each rejection names its cause', async () => {
      await assert.rejects(verify({ body: '{}' }), { code: 'signature_wrong' });
      await assert.rejects(verify({ headers: {} }), { code: 'signature_missing' });
      await assert.rejects(verify({ secret: 'not base64' }), { code: 'secret_malformed' });
      await assert.rejects(verify({ now: new Date(NOW.getTime() + 301_000) }), { code: 'too_old' });
      await assert.rejects(verify({ headers: sign(''), body: JSON.parse(BODY) }), /raw request body/);
    });
  });
