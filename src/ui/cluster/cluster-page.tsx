import { Activity, Crown, History, Server } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { SCHEDULING_PAUSED_WARNING } from '../../tasks/health/health-states.ts';
import { describeKeptHistory } from '../../tasks/retention/size-limit.ts';
import type { ClusterHistoryResponse, ClusterResponse, MemberResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { Fetched } from '../components/fetched.tsx';
import { KeyFigures } from '../components/key-figures.tsx';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { PageHeader } from '../components/page-header.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { formatDateTime, formatStartTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { historyReplayUrl } from '../debugger/replay-link.ts';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { inspectorUrl, runUrl } from '../route.ts';
import {
  canReplay,
  describeEvent,
  describeFaultTolerance,
  EVENT_RENDER_INTERVAL_MS,
  formatLastContact,
  formatReplicationLag,
  listUnresponsiveNodeIds,
  prependEvents,
  RECENT_EVENTS_MAX,
} from './cluster-labels.ts';
import { ClusterProblems } from './cluster-problems.tsx';
import { type EventSubject, useEventSubjects } from './event-subjects.ts';
import {
  type ClusterOperation,
  drainNode,
  pauseScheduling,
  promoteLearner,
  removeMember,
  resumeScheduling,
  transferLeadership,
  undrainNode,
} from './operation.ts';
import { OperationDialog } from './operation-dialog.tsx';
import { AddMemberForm, NodeOperations } from './operations.tsx';
import { useClusterHistory } from './use-cluster-history.ts';

const REFRESH_INTERVAL_MS = 2_000;
const RELOAD_THROTTLE_MS = 250;

/** Shows the cluster status as the connected node sees it, and offers the admin operations. */
export function ClusterPage({ page }: { readonly page: PageContext }) {
  const { client, events } = page;
  const { value, problem, reload } = useFetch<ClusterResponse>(client, 'v1/cluster', {}, REFRESH_INTERVAL_MS);
  useReloadOnEvent(events, affectsCluster, reload, RELOAD_THROTTLE_MS);
  const [operation, setOperation] = useState<ClusterOperation | null>(null);
  const mayOperate = useHasRole('operator');
  return (
    <>
      <PageHeader title="Cluster">
        {value?.scheduling === 'running' && mayOperate ? (
          <Button kind="danger" onClick={() => setOperation(pauseScheduling)}>
            Pause all scheduling
          </Button>
        ) : null}
      </PageHeader>
      <Fetched state={{ value, problem }}>
        {(value) => (
          <>
            {problem === null ? <ClusterAlerts cluster={value} onOperation={setOperation} /> : null}
            <Summary cluster={value} isCurrent={problem === null} />
            <Panel
              title="Members"
              icon={Server}
              note={
                <>
                  Programs that poll for jobs are on the <a href="#/workers">Workers page</a>.
                </>
              }
              actions={
                mayOperate ? <AddMemberForm onOperation={setOperation} command={value.join_command} /> : undefined
              }
            >
              <Table
                label="Members"
                columns={buildMemberColumns({ cluster: value, isCurrent: problem === null, onOperation: setOperation })}
                rows={value.members}
                keyOf={(member) => member.instance}
              />
            </Panel>
          </>
        )}
      </Fetched>
      <div class="cluster-columns">
        <ClusterHistory page={page} />
        <div class="stack">
          <RecentEvents page={page} />
          {value === null ? null : (
            <NodeOperations nodeId={value.node_id} logLevel={value.log_level} onOperation={setOperation} />
          )}
        </div>
      </div>
      {operation === null ? null : (
        <OperationDialog client={client} operation={operation} onClose={() => setOperation(null)} onDone={reload} />
      )}
    </>
  );
}

const CLUSTER_KINDS = new Set([
  'TermStarted',
  'MembersChanged',
  'NodeStarted',
  'NodeDrained',
  'NodeUndrained',
  'SchedulingPaused',
  'SchedulingResumed',
]);
const affectsCluster = ({ kind }: LiveEvent): boolean => CLUSTER_KINDS.has(kind);

interface ClusterAlertsProps {
  readonly cluster: ClusterResponse;
  readonly onOperation: (operation: ClusterOperation) => void;
}

/** Shows the cluster problems that an operator should see first. */
function ClusterAlerts({ cluster, onOperation }: ClusterAlertsProps) {
  const mayOperate = useHasRole('operator');
  const isWithoutLeader = isLeaderless(useLastKnownStatus());
  const unresponsive = listUnresponsiveNodeIds(cluster.members);
  // A pause has its own alert, with a button that ends it.
  const warnings = (cluster.warnings ?? []).filter((warning) => warning !== SCHEDULING_PAUSED_WARNING);
  const keptHistory = describeKeptHistory(cluster.retention);
  return (
    <>
      {cluster.ready || (cluster.leader_id === null && !isWithoutLeader) ? null : (
        <Alert
          kind={isWithoutLeader ? 'warn' : 'bad'}
          title={isWithoutLeader ? 'Why there is no leader' : 'This node does not accept requests'}
        >
          {cluster.reason ?? cluster.state}
        </Alert>
      )}
      {warnings.map((warning) => (
        <Alert key={warning} kind="warn" title="This node works, but needs attention">
          {warning}
        </Alert>
      ))}
      {cluster.leader_id !== null && unresponsive.length > 0 ? (
        <Alert kind="warn" title={`${unresponsive.join(', ')} ${unresponsive.length === 1 ? 'is' : 'are'} unreachable`}>
          {describeFaultTolerance(cluster.members)}
        </Alert>
      ) : null}
      <ClusterProblems cluster={cluster} />
      {keptHistory === null ? null : (
        <Alert kind="quiet" title="History is deleted early">
          {keptHistory}.
        </Alert>
      )}
      {cluster.scheduling === 'paused' ? (
        <Alert kind="warn" title="All scheduling is paused">
          <div class="stack-small">
            <span>An operator has paused the whole cluster, so no task fires.</span>
            <div class="buttons">
              {mayOperate ? (
                <Button kind="main" onClick={() => onOperation(resumeScheduling)}>
                  Resume all scheduling
                </Button>
              ) : null}
            </div>
          </div>
        </Alert>
      ) : null}
    </>
  );
}

function Summary({ cluster, isCurrent }: Omit<MembersProps, 'onOperation'>) {
  const { leader_id, members, term, commit_index, applied_index, node_id, scheduling } = cluster;
  const behind = commit_index - applied_index;
  const voters = members.filter(({ kind }) => kind === 'voter');
  const reachable = voters.filter(({ alive }) => alive).length;
  // Only the leader tracks which members are alive.
  const isKnown = isCurrent && leader_id !== null;
  return (
    <KeyFigures
      label="Cluster status"
      figures={[
        {
          label: 'Leader',
          icon: Crown,
          value: leader_id ?? 'none',
          detail: `term ${term}`,
          tone: leader_id === null ? 'bad' : undefined,
        },
        {
          label: 'Voters reachable',
          value: isKnown ? `${reachable} of ${voters.length}` : null,
          detail: `quorum: ${Math.floor(voters.length / 2) + 1}`,
          tone: isKnown && reachable < voters.length ? 'warn' : undefined,
        },
        {
          label: 'Scheduling',
          value: isKnown ? scheduling : null,
          tone: scheduling === 'paused' ? 'warn' : undefined,
        },
        { label: 'Commit index', value: commit_index.toLocaleString('en') },
        { label: `Applied by ${node_id}`, value: behind <= 0 ? 'up to date' : `${behind} behind` },
      ]}
    />
  );
}

interface MembersProps {
  readonly cluster: ClusterResponse;
  /** False if the node that served this page has stopped responding. The liveness of the members is then unknown. */
  readonly isCurrent: boolean;
  readonly onOperation: (operation: ClusterOperation) => void;
}

const buildMemberColumns = ({ cluster, isCurrent, onOperation }: MembersProps): readonly Column<MemberResponse>[] => [
  {
    title: 'Node',
    cell: (member) => (
      <span class="member">
        <strong>{member.node_id}</strong>
        {member.node_id === cluster.node_id ? (
          <span class="quiet small">this node</span>
        ) : (
          <MemberLink member={member} />
        )}
      </span>
    ),
  },
  { title: 'Role', cell: (member) => <Role member={member} /> },
  {
    title: 'State',
    cell: ({ alive, drained }) => (
      <span class="member">
        {!alive && cluster.leader_id !== null ? (
          <Badge tone="bad">unreachable</Badge>
        ) : alive && isCurrent ? (
          <Badge tone="good">alive</Badge>
        ) : (
          <Badge tone="idle">unknown</Badge>
        )}
        {drained ? <Badge tone="warn">drained</Badge> : null}
      </span>
    ),
  },
  { title: 'Replication lag', isNumeric: true, cell: (member) => formatReplicationLag(cluster, member) },
  { title: 'Last contact', isNumeric: true, cell: formatLastContact },
  {
    title: 'Actions',
    isNumeric: true,
    cell: (member) => <MemberOperations cluster={cluster} member={member} onOperation={onOperation} />,
  },
];

/** Links to another member's dashboard, because a page can call only the node that served it. */
function MemberLink({ member }: { readonly member: MemberResponse }) {
  if (member.http_url === null) return null;
  return (
    <a class="small" href={`${member.http_url.replace(/\/+$/, '')}/#/cluster`} rel="noreferrer">
      {new URL(member.http_url).host}
    </a>
  );
}

function Role({ member }: { readonly member: MemberResponse }) {
  if (member.role === 'leader') return <Badge tone="accent">leader</Badge>;
  return (
    <span>{member.role === null || member.role === 'follower' ? member.kind : `${member.kind}, ${member.role}`}</span>
  );
}

interface MemberOperationsProps extends Omit<MembersProps, 'isCurrent'> {
  readonly member: MemberResponse;
}

function MemberOperations({ cluster, member, onOperation }: MemberOperationsProps) {
  const { node_id: nodeId, kind, role, drained, alive } = member;
  const isWithoutLeader = isLeaderless(useLastKnownStatus());
  const inspectLink = (
    <a class="button" href={inspectorUrl('node', nodeId)} aria-label={`Inspect: ${nodeId}`}>
      Inspect
    </a>
  );
  if (!useHasRole('operator') || isWithoutLeader) return inspectLink;
  const isLeader = role === 'leader' || nodeId === cluster.leader_id;
  const mayLead = kind === 'voter' && alive && !isLeader && !drained;
  const offered: readonly (readonly [word: string, operation: ClusterOperation])[] = [
    ...(mayLead ? [['Make leader', transferLeadership(nodeId)] as const] : []),
    ...(kind === 'learner' ? [['Promote', promoteLearner(nodeId)] as const] : []),
    drained ? ['Undrain', undrainNode(nodeId)] : ['Drain', drainNode(nodeId)],
  ];
  return (
    <div class="buttons member-operations">
      {offered.map(([label, operation]) => (
        <Button key={label} label={`${label}: ${nodeId}`} onClick={() => onOperation(operation)}>
          {label}
        </Button>
      ))}
      <Button kind="danger" label={`Remove: ${nodeId}`} onClick={() => onOperation(removeMember(member))}>
        Remove
      </Button>
      {inspectLink}
    </div>
  );
}

const HISTORY_COLLAPSED_ROWS = 12;

/** Shows the cluster history with the reason for each change. The history survives node restarts. */
function ClusterHistory({ page }: { readonly page: PageContext }) {
  const [isExpanded, setExpanded] = useState(false);
  const { value, problem } = useClusterHistory(page);
  const items = value?.items ?? [];
  return (
    <Panel title="History" icon={History}>
      <Fetched
        state={{ value, problem: problem?.kind === 'unreachable' || problem?.kind === 'proxy_login' ? null : problem }}
        empty={() =>
          items.length === 0 && (
            <p class="card-body quiet">Elections, membership changes and admin operations appear here.</p>
          )
        }
      >
        {() => (
          <ol class="cluster-history" aria-label="History">
            {items.slice(0, isExpanded ? items.length : HISTORY_COLLAPSED_ROWS).map((item, at) => (
              <HistoryItem
                key={`${item.at} ${item.what} ${items.length - at}`}
                item={item}
                older={items.slice(at + 1)}
              />
            ))}
          </ol>
        )}
      </Fetched>
      {items.length > HISTORY_COLLAPSED_ROWS ? (
        <div class="card-foot">
          <Button onClick={() => setExpanded(!isExpanded)}>
            {isExpanded ? 'Show fewer' : `Show all ${items.length}`}
          </Button>
        </div>
      ) : null}
    </Panel>
  );
}

type HistoryItems = ClusterHistoryResponse['items'];

function HistoryItem({ item, older }: { readonly item: HistoryItems[number]; readonly older: HistoryItems }) {
  const { kind, what, why, at, times, first_at } = item;
  return (
    <li>
      <span class="quiet small">
        <Timestamp at={at} format={formatStartTime} />
      </span>
      <div>
        {kind === 'operation' ? what : <strong>{what}</strong>}
        {times === 1 ? null : (
          <span class="quiet small">
            {' '}
            {times} times since <Timestamp at={first_at} format={formatStartTime} />
          </span>
        )}
        {why === null || why === 'done' ? null : <div class="quiet">{why}</div>}
      </div>
      {canReplay(item, Date.now()) ? (
        <a href={historyReplayUrl(item, older)} aria-label={`Replay: ${what}`}>
          Replay
        </a>
      ) : null}
    </li>
  );
}

/** Shows the latest live events. Rendering is throttled to a few times per second. */
function RecentEvents({ page }: { readonly page: PageContext }) {
  const [shown, setShown] = useState<readonly LiveEvent[]>([]);
  const subjects = useEventSubjects(page.client, shown);
  const [isPaused, setPaused] = useState(false);
  useEffect(() => {
    if (isPaused) return;
    let buffered: LiveEvent[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = page.events.listen({
      event(event) {
        buffered.push(event);
        if (buffered.length > 2 * RECENT_EVENTS_MAX) buffered = buffered.slice(-RECENT_EVENTS_MAX);
        timer ??= setTimeout(() => {
          timer = undefined;
          const newest = buffered;
          buffered = [];
          setShown((before) => prependEvents(newest, before));
        }, EVENT_RENDER_INTERVAL_MS);
      },
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, [page, isPaused]);
  return (
    <Panel
      title="Live events"
      icon={Activity}
      actions={
        <Button pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          Pause
        </Button>
      }
    >
      {shown.length === 0 ? (
        <p class="card-body quiet">No events since this page was opened. New ones appear here.</p>
      ) : (
        <ol class="recent-events" aria-label="Live events">
          {shown.map((event) => (
            <RecentEvent key={event.id} event={event} subjects={subjects} />
          ))}
        </ol>
      )}
    </Panel>
  );
}

function RecentEvent({
  event,
  subjects,
}: {
  readonly event: LiveEvent;
  readonly subjects: ReadonlyMap<string, EventSubject>;
}) {
  const task = [...subjects.values()].findLast((subject) => subject.task?.id === event.task_id)?.task;
  const { label, tone } = describeEvent(event, subjects.get(event.id)?.response ?? '');
  const at = typeof event.at === 'string' ? event.at : null;
  return (
    <li>
      <span class={`attempt-mark mark-${tone}`} aria-hidden="true" />
      {at === null ? (
        <span class="quiet small">–</span>
      ) : (
        <time class="quiet small" dateTime={at}>
          {formatDateTime(Date.parse(at)).slice(11)}
        </time>
      )}
      <span>
        {event.task_id === undefined ? null : (
          <a href={typeof event.run === 'number' ? runUrl(event.task_id, event.run) : `#/tasks/${event.task_id}`}>
            {task ? <TaskName task={task} /> : `task …${event.task_id.slice(-6)}`}
          </a>
        )}{' '}
        {label}
      </span>
    </li>
  );
}
