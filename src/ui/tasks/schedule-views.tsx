import type { ComponentChildren } from 'preact';
import { INHERITED_SCHEDULE } from '../../tasks/upstream/upstream.ts';
import type { Preview, Task } from '../api/responses.ts';
import { Alert } from '../components/alert.tsx';
import { isolateBidi } from '../components/names.ts';
import { formatDateTime, formatDateTimeWithZone } from '../components/relative-time.ts';
import { Timestamp } from '../components/timestamp.tsx';
import { parsePreviewNote } from './preview-notes.ts';
import { dependsOnZone, parseOneOffScheduleMs } from './schedule-text.ts';

interface ScheduleTextProps {
  readonly task: Pick<Task, 'schedule' | 'timezone' | 'after'>;
  /** The node's description of the schedule, which includes the time zone. */
  readonly words?: string | undefined;
}

/** A line breaks inside this part of a schedule only if the part does not fit on a line of its own. */
const Unbroken = ({ isFirst, children }: { readonly isFirst: boolean; readonly children: ComponentChildren }) => (
  <>
    {isFirst ? '' : ' '}
    <span>{children}</span>
  </>
);

/** Shows an expression with its description or time zone, or the time of a one-off schedule. */
export function ScheduleText({ task, words }: ScheduleTextProps) {
  const onceMs = parseOneOffScheduleMs(task.schedule);
  if (onceMs !== null) {
    return (
      <span class="once" title={task.schedule}>
        once <span class="quiet small number">{formatDateTimeWithZone(onceMs)}</span>
      </span>
    );
  }
  const [first, ...others] = task.after ?? [];
  const upstream = first === undefined ? '' : `${isolateBidi(first)}${others.length === 0 ? '' : ` +${others.length}`}`;
  const isInherited = task.schedule === INHERITED_SCHEDULE;
  return (
    <span class="schedule">
      <code>
        {task.schedule.split(/(?<=;)\s/).map((expression, at) => (
          <Unbroken key={at} isFirst={at === 0}>
            {expression.split(' ').map((field, at) => (
              <Unbroken key={at} isFirst={at === 0}>
                {field}
              </Unbroken>
            ))}
          </Unbroken>
        ))}
        {isInherited ? ` ${upstream}` : null}
      </code>
      {isInherited || upstream === '' ? null : <span class="quiet small schedule-words"> after {upstream}</span>}
      {(words ?? task.timezone) === null ? null : (
        <span class="quiet small schedule-words"> {words ?? task.timezone}</span>
      )}
    </span>
  );
}

/** Whether the schedule's time zone and the display time zone show the same wall-clock time. */
const isSameWallClockTime = (at: string, local: string): boolean =>
  local.slice(0, 19).replace('T', ' ') === formatDateTime(Date.parse(at));

function TimeNote({ note, hasValues }: { readonly note: string; readonly hasValues: boolean }) {
  const { remarks, values } = parsePreviewNote(note);
  return (
    <>
      {remarks.length === 0 ? null : <span class="time-note small tone-warn">{remarks.join('; ')}</span>}
      {(hasValues ? values : []).map((value) => (
        <span key={value} class="time-value mono quiet small">
          {value}
        </span>
      ))}
    </>
  );
}

interface SchedulePreviewProps {
  readonly preview: Preview;
  readonly schedule: string;
  /** False in the editor, where the values of variables would be those of the stored task or of its upstream task. */
  readonly hasValues: boolean;
}

export function SchedulePreview({ preview, schedule, hasValues }: SchedulePreviewProps) {
  return (
    <div class="preview">
      <p>{preview.text}</p>
      {preview.note === undefined ? null : <p class="small quiet">{preview.note}</p>}
      {preview.warnings?.map((warning) => (
        <Alert key={warning} kind="warn" title="This may not be what you mean">
          {`${warning.charAt(0).toUpperCase()}${warning.slice(1)}.`}
        </Alert>
      ))}
      {preview.next.length === 0 ? (
        <p class="quiet">This schedule has no upcoming time.</p>
      ) : (
        <ol class="times" aria-label="Upcoming runs">
          {preview.next.map(({ at, local, note }) => (
            <li key={at}>
              <span class="small number">{formatDateTimeWithZone(Date.parse(at))}</span>
              <span class="quiet small">
                <Timestamp at={at} />
              </span>
              {isSameWallClockTime(at, local) || !dependsOnZone(schedule) ? null : (
                <span class="time-elsewhere quiet small number">{local.slice(11, 19)} in the schedule’s time zone</span>
              )}
              {note === undefined ? null : <TimeNote note={note} hasValues={hasValues} />}
            </li>
          ))}
        </ol>
      )}
    </div>
  );
}
