/**
 * The law of dry runs. The second world tries each write of the history as a dry run first. A route that has no dry run
 * may refuse the request, but no route may execute it.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { isRecord } from '../../../../src/lib/base/is-record.ts';
import { isExcused } from '../exceptions.ts';
import type { Law } from '../law.ts';
import type { Play } from '../play.ts';
import { findRefusal, isAccepted, type Method, type Reply } from '../world/api.ts';

/** Where the request says `dry_run`. */
type Place = 'body' | 'query';

/** The members of a response that a dry run must predict. */
const PREDICTIONS = ['matched', 'count', 'changed'];

const readMember = ({ json }: Reply, name: string): unknown => (isRecord(json) ? json[name] : undefined);

function sendDryRun(play: Play, place: Place, method: Method, path: string, body?: object): Promise<Reply> {
  // The list of a calendar's days has no room for a field.
  if (Array.isArray(body) || place === 'query') return play.ask(method, `${path}?dry_run=true`, body);
  return play.ask(method, path, { ...body, dry_run: true });
}

/** A dry run writes nothing, changes nothing, and predicts the result of the write. */
const dryRun: Law<Place> = {
  choices: fc.constantFrom('body', 'query'),
  check: (trial, place) =>
    trial.assertNoEffect({
      async write(play, method, path, body) {
        const indexBefore = play.world.appliedIndex;
        const dry = await sendDryRun(play, place, method, path, body);
        assert.ok(!isAccepted(dry) || play.world.appliedIndex === indexBefore, `a dry ${method} ${path} writes`);
        const real = await play.ask(method, path, body);
        if (isExcused('dryBackfillWarns', /backfill would be refused/.test(String(readMember(dry, 'warnings'))))) {
          assert.match(String(findRefusal(real)?.code), /^task_(paused|finished)$/, 'a dry backfill warns falsely');
          return real;
        }
        for (const name of isAccepted(dry) ? PREDICTIONS : [])
          assert.deepEqual(
            readMember(real, name),
            readMember(dry, name),
            `a dry ${method} ${path} mispredicts ${name}`,
          );
        return real;
      },
    }),
};

export const DRY_RUN_LAWS = { 'dry-run': dryRun };
