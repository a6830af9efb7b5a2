import { useEffect, useState } from 'preact/hooks';
import type { ClusterHistoryResponse, ClusterResponse, MemberResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert, ProblemAlert } from '../components/alert.tsx';
import { Badge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { isLeaderless, useLastKnownStatus } from '../components/last-known-status.ts';
import { useHasRole } from '../components/permission.tsx';
import { Skeleton, SkeletonLines } from '../components/placeholders.tsx';
import { formatDateTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { replayUrl } from '../debug/replay-link.ts';
import { LiveBadge } from '../live/live-badge.tsx';
import { type LiveEvent, useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { runUrl } from '../route.ts';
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
import { ConnectedWorkers } from './connected-workers.tsx';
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
import { AddMemberForm, NodeOperations, OperationDialog } from './operations.tsx';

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
      <div class="task-title">
        <h1>Cluster</h1>
        <LiveBadge events={events} />
      </div>
      {problem === null ? null : <ProblemAlert problem={problem} />}
      {value === null ? (
        problem === null ? (
          <Skeleton lines={6} />
        ) : null
      ) : (
        <>
          {problem === null ? <ClusterAlerts cluster={value} onOperation={setOperation} /> : null}
          <Summary cluster={value} />
          <section class="card members" aria-labelledby="members">
            <div class="card-head title-row">
              <h2 id="members">Members</h2>
              <div class="buttons">
                {mayOperate ? <AddMemberForm onOperation={setOperation} command={value.join_command} /> : null}
                {value.scheduling === 'paused' || !mayOperate ? null : (
                  <Button kind="danger" onClick={() => setOperation(pauseScheduling)}>
                    Pause all scheduling
                  </Button>
                )}
              </div>
            </div>
            <Members cluster={value} isCurrent={problem === null} onOperation={setOperation} />
          </section>
        </>
      )}
      <ConnectedWorkers page={page} />
      <div class="cluster-columns">
        <ClusterHistory page={page} />
        <div class="stack">
          <RecentEvents page={page} />
          {value === null ? null : <NodeOperations nodeId={value.node_id} onOperation={setOperation} />}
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
      {(cluster.warnings ?? []).map((warning) => (
        <Alert key={warning} kind="warn" title="This node works, but needs attention">
          {warning}
        </Alert>
      ))}
      {cluster.leader_id !== null && unresponsive.length > 0 ? (
        <Alert kind="warn" title={`${unresponsive.join(', ')} ${unresponsive.length === 1 ? 'is' : 'are'} unreachable`}>
          {describeFaultTolerance(cluster.members)}
        </Alert>
      ) : null}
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

function Summary({ cluster }: { readonly cluster: ClusterResponse }) {
  const behind = cluster.commit_index - cluster.applied_index;
  return (
    <dl class="tiles">
      <StatTile name="Leader" value={cluster.leader_id ?? 'none'} />
      <StatTile name="Term" value={String(cluster.term)} />
      <StatTile name="Committed" value={`#${cluster.commit_index}`} />
      <StatTile name={`Applied by ${cluster.node_id}`} value={behind <= 0 ? 'up to date' : `${behind} behind`} />
    </dl>
  );
}

function StatTile({ name, value }: { readonly name: string; readonly value: string }) {
  return (
    <div class="tile card">
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}

interface MembersProps {
  readonly cluster: ClusterResponse;
  /** False if the node that served this page has stopped responding. The liveness of the members is then unknown. */
  readonly isCurrent: boolean;
  readonly onOperation: (operation: ClusterOperation) => void;
}

function Members({ cluster, isCurrent, onOperation }: MembersProps) {
  return (
    <Table
      label="Members"
      columns={columnsOf(cluster, isCurrent, onOperation)}
      rows={cluster.members}
      keyOf={(member) => member.instance}
    />
  );
}

const columnsOf = (
  cluster: ClusterResponse,
  isCurrent: boolean,
  onOperation: MembersProps['onOperation'],
): readonly Column<MemberResponse>[] => [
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
        {!alive ? (
          <Badge tone="bad">unreachable</Badge>
        ) : isCurrent ? (
          <Badge tone="good">alive</Badge>
        ) : (
          <Badge tone="idle">unknown</Badge>
        )}
        {drained ? <Badge tone="warn">drained</Badge> : null}
      </span>
    ),
  },
  { title: 'Replication lag', cell: (member) => <span class="number">{formatReplicationLag(cluster, member)}</span> },
  { title: 'Last contact', cell: (member) => <span class="number">{formatLastContact(member)}</span> },
  {
    title: 'Operations',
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
  if (!useHasRole('operator') || isWithoutLeader) return null;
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
    </div>
  );
}

const HISTORY_REFRESH_INTERVAL_MS = 30_000;
const HISTORY_COLLAPSED_ROWS = 12;

const HISTORY_EVENT_KINDS = new Set([
  'LeaderElected',
  'NodeStarted',
  'MembersRecorded',
  'OperationRequested',
  'OperationEnded',
]);
const addsToHistory = ({ kind }: LiveEvent): boolean => HISTORY_EVENT_KINDS.has(kind);

/** Shows the cluster history with the reason for each change. The history survives node restarts. */
function ClusterHistory({ page }: { readonly page: PageContext }) {
  const [isExpanded, setExpanded] = useState(false);
  const { client, events } = page;
  const { value, problem, reload } = useFetch<ClusterHistoryResponse>(
    client,
    'v1/cluster/history',
    {},
    HISTORY_REFRESH_INTERVAL_MS,
  );
  useReloadOnEvent(events, addsToHistory, reload);
  const items = value?.items ?? [];
  return (
    <section class="card" aria-labelledby="history">
      <div class="card-head title-row">
        <h2 id="history">History</h2>
        <a class="button" href="./debug">
          Debugger
        </a>
      </div>
      {value === null && problem === null ? (
        <SkeletonLines lines={4} />
      ) : (
        <div class="card-body">
          {problem === null || problem.kind === 'unreachable' ? null : <ProblemAlert problem={problem} />}
          {value !== null && items.length === 0 ? (
            <p class="quiet">Elections, membership changes and admin operations appear here.</p>
          ) : (
            <ol class="records" aria-labelledby="history">
              {items.slice(0, isExpanded ? items.length : HISTORY_COLLAPSED_ROWS).map((item, at) => (
                <li key={`${item.at} ${item.what} ${items.length - at}`}>
                  <div>
                    {item.kind === 'operation' ? item.what : <strong>{item.what}</strong>}
                    {item.why === null ? null : `: ${item.why}`}
                  </div>
                  <div class="small quiet">
                    <Timestamp at={item.at} full />
                    {item.times === 1 ? null : (
                      <>
                        {' '}
                        · {item.times} times, first <Timestamp at={item.first_at} />
                      </>
                    )}
                    {canReplay(item, Date.now()) ? (
                      <>
                        {' '}
                        ·{' '}
                        <a href={replayUrl(Date.parse(item.at))} aria-label={`Replay: ${item.what}`}>
                          Replay
                        </a>
                      </>
                    ) : null}
                  </div>
                </li>
              ))}
            </ol>
          )}
          {items.length > HISTORY_COLLAPSED_ROWS ? (
            <div class="buttons">
              <Button onClick={() => setExpanded(!isExpanded)}>
                {isExpanded ? 'Show fewer' : `Show all ${items.length}`}
              </Button>
            </div>
          ) : null}
        </div>
      )}
    </section>
  );
}

/** Shows the latest live events. Rendering is throttled to a few times per second. */
function RecentEvents({ page }: { readonly page: PageContext }) {
  const [shown, setShown] = useState<readonly LiveEvent[]>([]);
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
    <section class="card" aria-labelledby="recent-events">
      <div class="card-head title-row">
        <h2 id="recent-events">Live events</h2>
        <Button pressed={isPaused} onClick={() => setPaused(!isPaused)}>
          Pause
        </Button>
      </div>
      {shown.length === 0 ? (
        <p class="card-body quiet">No events since this page was opened. New ones appear here.</p>
      ) : (
        <ol class="recent-events" aria-labelledby="recent-events">
          {shown.map((event) => (
            <RecentEvent key={event.id} event={event} />
          ))}
        </ol>
      )}
    </section>
  );
}

function RecentEvent({ event }: { readonly event: LiveEvent }) {
  const { label, tone } = describeEvent(event);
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
            task …{event.task_id.slice(-6)}
          </a>
        )}{' '}
        {label}
      </span>
    </li>
  );
}
