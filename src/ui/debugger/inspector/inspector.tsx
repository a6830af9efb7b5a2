import { useRef } from 'preact/hooks';
import type { TargetList } from '../../api/responses.ts';
import { type FetchState, useFetch } from '../../api/use-fetch.ts';
import { useUser } from '../../components/permission.tsx';
import { useDisplayZone } from '../../components/time-zone.ts';
import type { PageContext } from '../../page.ts';
import { useHash } from '../use-hash.ts';
import { type ActorRef, parseActorLink } from './actor-link.ts';
import { ActorList } from './actor-list.tsx';
import { ActorPlaceholder, NodeActor, RunActor, TargetActor, TaskActor } from './actors.tsx';
import type { MemberActorsResponse } from './responses.ts';
import { type TargetStates, toScopedTargetStates } from './target-view.ts';

/** Nodes and targets have no events in the log for most transitions, so they are polled: faster while one is selected. */
const SELECTED_INTERVAL_MS = 500;
const LISTED_INTERVAL_MS = 2_000;

/**
 * Lists the live actors of the cluster, and shows the one that the URL fragment selects. The default is the leader.
 * Tracing need not be on. The Inspect buttons of other pages link here.
 */
export function Inspector({ page }: { readonly page: PageContext }) {
  const link = parseActorLink(useHash());
  useDisplayZone();
  const kind = link.actor === null ? 'node' : link.actor === 'invalid' ? null : link.actor.kind;
  const intervalOf = (own: ActorRef['kind']): number => (own === kind ? SELECTED_INTERVAL_MS : LISTED_INTERVAL_MS);
  const members = useMembers(page, intervalOf('node'));
  const targets = useTargets(page, intervalOf('target'));
  // The default is chosen once, so that the selection does not move during a failover.
  const defaultActor = useRef<ActorRef | null>(null);
  defaultActor.current ??= findDefaultActor(members.value);
  const actor = link.actor === 'invalid' ? null : (link.actor ?? defaultActor.current);
  const renderActor = () => {
    if (link.actor === 'invalid') return <ActorPlaceholder missing="This link does not name an actor" />;
    if (actor === null || members.problem?.kind === 'proxy_login')
      return <ActorPlaceholder problem={members.problem} />;
    const props = { page, link, actor };
    const key = `${actor.kind}:${actor.id}`;
    switch (actor.kind) {
      case 'node':
        return <NodeActor key={key} {...props} members={members} />;
      case 'task':
        return <TaskActor key={key} {...props} />;
      case 'run':
        return <RunActor key={key} {...props} actor={actor} />;
      case 'target':
        return <TargetActor key={key} {...props} targets={targets} />;
    }
  };
  return (
    <div class="inspector">
      <ActorList page={page} selected={actor} members={members} targets={targets} />
      {renderActor()}
    </div>
  );
}

/** While the request fails, the members stay listed without a state, because the last one may be wrong by now. */
function useMembers({ client }: PageContext, intervalMs: number): FetchState<MemberActorsResponse> {
  const request = useFetch<MemberActorsResponse>(client, 'v1/debug/actors', {}, intervalMs);
  if (request.problem === null || request.value === null) return request;
  const items = request.value.items.map(({ node_id }) => ({ node_id, status: 'disconnected' as const, actors: [] }));
  return { ...request, value: { items } };
}

const parseScopedTargets = (text: string): TargetStates => toScopedTargetStates(JSON.parse(text));

/** A token that belongs to a namespace may not list all targets, but the statistics have the states of its own. */
function useTargets({ client }: PageContext, intervalMs: number): FetchState<TargetStates> {
  const isScoped = (useUser()?.namespace ?? null) !== null;
  const all = useFetch<TargetList>(client, isScoped ? null : 'v1/targets', {}, intervalMs);
  const scoped = useFetch(client, isScoped ? 'v1/targets/stats' : null, {}, LISTED_INTERVAL_MS, parseScopedTargets);
  return isScoped ? scoped : all;
}

function findDefaultActor(members: MemberActorsResponse | null): ActorRef | null {
  const reported = members?.items.filter(({ status }) => status === 'ok') ?? [];
  const leader = reported.find(({ actors }) => actors.some(({ state }) => state === 'leader'));
  const member = leader ?? reported[0] ?? members?.items[0];
  return member === undefined ? null : { kind: 'node', id: member.node_id };
}
