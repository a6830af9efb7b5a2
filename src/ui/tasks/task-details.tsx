import { Settings2 } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { resolveCallbackUrl } from '../../tasks/callbacks/receiver.ts';
import { CALENDAR_NAME_PATTERN } from '../../tasks/fields/field-codecs.ts';
import { parseTargetKeys } from '../../tasks/retries/outage.ts';
import type { ApiClient } from '../api/client.ts';
import { prettyPrintJson } from '../api/json-text.ts';
import type { Calendar, PaginatedResponse, TaskWithBody } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { CopyButton } from '../components/copy-button.tsx';
import { Panel } from '../components/panel.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { calendarUrl, limitUrl, targetUrl, taskListUrl } from '../route.ts';
import { listChangedSettings } from './task-settings.ts';

interface TaskDetailsProps {
  readonly client: ApiClient;
  readonly task: TaskWithBody;
}

/** Shows the definition of a task, without the settings that have their default value. */
export function TaskDetails({ client, task }: TaskDetailsProps) {
  const { callback, namespace } = task;
  const headers = Object.entries(callback.headers);
  const url = resolveCallbackUrl(namespace === null ? { callback } : { namespace, callback });
  const target = URL.canParse(url) ? parseTargetKeys(url).origin : url;
  return (
    <Panel title="Task details" icon={Settings2} note="defaults are hidden" isPadded>
      <dl class="facts">
        <Fact label="Target">
          <a href={targetUrl(target)}>{target}</a>
        </Fact>
        <Fact label="Callback" isCode>
          {callback.method} {callback.url} <CopyButton text={callback.url} subject="the URL" />
        </Fact>
        {headers.length === 0 ? null : (
          <Fact label="Headers" isCode>
            {headers.map(([name, value]) => (
              <div key={name}>
                {name}: {value}
              </div>
            ))}
          </Fact>
        )}
        {task.bodyText === null ? null : (
          <Fact label="Body">
            <pre class="code small">{prettyPrintJson(task.bodyText)}</pre>
          </Fact>
        )}
        {listChangedSettings(task).map(({ name, label, text }) => (
          <Fact key={name} label={label}>
            {name === 'limit' ? (
              <a href={limitUrl(text)}>{text}</a>
            ) : name === 'except' ? (
              <ExcludedDays client={client} task={task} />
            ) : (
              text
            )}
          </Fact>
        ))}
        {task.backfills.map(({ next, through }) => (
          <Fact key={next} label="Backfill">
            {next === through ? 'one more run' : 'in progress'}, next for <Timestamp at={next} full />
          </Fact>
        ))}
        {task.tags.length === 0 ? null : (
          <Fact label="Tags">
            <span class="task-name">
              {task.tags.map((tag) => (
                <a key={tag} class="tag" href={taskListUrl({ tag })}>
                  {tag}
                </a>
              ))}
            </span>
          </Fact>
        )}
        {namespace === null ? null : (
          <Fact label="Namespace" isCode>
            {namespace}
          </Fact>
        )}
        {task.key === null ? null : (
          <Fact label="Key" isCode>
            {task.key} <CopyButton text={task.key} subject="the key" />
          </Fact>
        )}
        <Fact label="Id" isCode>
          {task.id} <CopyButton text={task.id} subject="the id" />
        </Fact>
        <Fact label="Version">{task.version}</Fact>
      </dl>
    </Panel>
  );
}

interface FactProps {
  readonly label: string;
  readonly isCode?: boolean;
  readonly children: ComponentChildren;
}

const Fact = ({ label, isCode = false, children }: FactProps) => (
  <>
    <dt>{label}</dt>
    <dd class={isCode ? 'mono small' : undefined}>{children}</dd>
  </>
);

const CALENDAR_NAME = new RegExp(CALENDAR_NAME_PATTERN);

/** Links each calendar to its page. A calendar of the task's namespace takes precedence over a global one. */
function ExcludedDays({ client, task: { except, namespace } }: TaskDetailsProps) {
  const path = namespace === null ? null : `v1/namespaces/${namespace}/calendars`;
  const { value } = useFetch<PaginatedResponse<Calendar>>(client, path, {}, 0);
  const qualify = (name: string): string =>
    value?.items.some((one) => one.name === name && one.namespace === namespace) ? `${namespace}/${name}` : name;
  return (
    <>
      {except.map((entry) => (
        <div key={entry}>{CALENDAR_NAME.test(entry) ? <a href={calendarUrl(qualify(entry))}>{entry}</a> : entry}</div>
      ))}
    </>
  );
}
