import { version } from 'virtual:version';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { Alert } from '../components/alert.tsx';
import { CopyButton } from '../components/copy-button.tsx';
import { PageLayout } from '../components/layout.tsx';
import { PageHeader } from '../components/page-header.tsx';
import { useModule } from '../components/use-module.ts';
import { PlaybackControls } from '../debugger/narration/playback-controls.tsx';
import { SequenceDiagram } from '../debugger/narration/sequence-diagram.tsx';
import { replaceHash, updateHash, useHashFlag } from '../debugger/use-hash.ts';
import type { PageContext } from '../page.ts';
import { nextSandboxHint } from './hints.ts';
import { NodeCard } from './node-card.tsx';
import { PRESET_SCENARIOS } from './preset-scenarios.ts';
import type { Sandbox } from './sandbox.ts';
import { emptyScenario, encodeScenarioLink } from './scenario.ts';
import { ScenarioPlayer } from './scenario-player.ts';
import type { Delivery } from './simulated-target.ts';
import { formatSimulatedTime } from './summaries.ts';

export function SandboxPage({ page }: { readonly page: PageContext }) {
  const [, redraw] = useState(0);
  const [player, setPlayer] = useState(() => new ScenarioPlayer(location.hash, version));
  const [isPlaying, setPlaying] = useState(false);
  /** Opens the scenario that the URL selects. A built-in scenario plays automatically from its start. */
  const openFromUrl = (): void => {
    const opened = new ScenarioPlayer(location.hash, version);
    setPlayer(opened);
    setPlaying(opened.preset !== null && opened.isAtStart);
  };
  const { sandbox } = player;
  const act = (change: () => void): void => {
    change();
    updateHash({ steps: player.steps || null });
    redraw((times) => times + 1);
  };
  // Other fields are added to the fragment, so it must name the default scenario.
  useLayoutEffect(() => {
    if (location.hash === '') replaceHash(player.link);
  }, [player]);
  useEffect(() => {
    addEventListener('hashchange', openFromUrl);
    return () => removeEventListener('hashchange', openFromUrl);
  }, []);
  return (
    <PageLayout page={page} section="sandbox">
      <PageHeader
        title="Sandbox"
        description="Three xcron nodes deliver a callback while you break them. The consensus and task code is real; networks, disks, clocks and the target are simulated."
      />
      <nav class="ready buttons" aria-label="Example scenarios">
        <span class="quiet">Watch what happens when</span>
        <div class="ready-links buttons">
          {PRESET_SCENARIOS.map(({ name, title }) => (
            <a
              key={name}
              class="button button-chip"
              href={`#${name}`}
              aria-current={player.preset?.name === name}
              // Clicking the link of the current scenario fires no hashchange event.
              onClick={() => (location.hash === `#${name}` ? openFromUrl() : undefined)}
            >
              {title}
            </a>
          ))}
          <a class="button button-chip" href={encodeScenarioLink(emptyScenario, version)}>
            a new cluster starts
          </a>
        </div>
      </nav>
      {player.problem === null ? null : (
        <Alert kind="warn" title={player.problem.title}>
          {player.problem.detail}
        </Alert>
      )}
      <div class="card world world-sandbox">
        <div class="nodes">
          {sandbox.nodes.map((status, node) => (
            <NodeCard key={status.node} status={status} onAction={(what) => act(() => player.act(what, node))} />
          ))}
          <TargetCard deliveries={sandbox.deliveries} />
        </div>
        <SequenceDiagram
          moments={sandbox.moments}
          arrows={sandbox.arrows}
          hasTarget
          hint={nextSandboxHint(sandbox)}
          clock={formatSimulatedTime}
        />
        <PlaybackControls
          sentence={sandbox.moments.at(-1)?.sentence ?? ''}
          isAtStart={player.isAtStart}
          isAtEnd={sandbox.isAtEnd}
          isPlaying={isPlaying}
          setPlaying={setPlaying}
          next={() => act(() => player.next())}
          back={() => act(() => player.back())}
          restart={() => act(() => player.restart())}
        />
      </div>
      <div class="below">
        <p class="guarantee">
          <strong>Delivery is at least once.</strong> A node sends a callback only after its claim is committed. If the
          node fails between sending the request and committing the result, the request is repeated with the same{' '}
          <code>webhook-id</code>, so that the target can ignore the duplicate.
        </p>
        <p class="quiet">
          The address of this page opens this step. This link replays your actions from the start:{' '}
          <CopyButton text={new URL(player.link, location.href).href} subject="the link" />
        </p>
      </div>
      <EmbeddedDebugger sandbox={sandbox} />
    </PageLayout>
  );
}

/** A collapsible debugger that shows the trace of the current scenario. Its code is loaded when it is first opened. */
function EmbeddedDebugger({ sandbox }: { readonly sandbox: Sandbox }) {
  const [isOpen, setOpen] = useHashFlag('details');
  return (
    <details class="inside" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Details: state machines and all messages</summary>
      {isOpen ? <LazyScenarioTrace sandbox={sandbox} /> : null}
    </details>
  );
}

const loadScenarioTrace = () => import('./scenario-trace.tsx');

function LazyScenarioTrace({ sandbox }: { readonly sandbox: Sandbox }) {
  const module = useModule(loadScenarioTrace);
  if (module !== null && module !== 'failed') return <module.ScenarioTrace sandbox={sandbox} />;
  return <p class="quiet">{module === null ? 'Loading …' : 'The debugger could not be loaded. Reload the page.'}</p>;
}

const VISIBLE_DELIVERIES_MAX = 2;

/** Shows the server that receives the callbacks, with the number of requests per `webhook-id`. */
function TargetCard({ deliveries }: { readonly deliveries: readonly Delivery[] }) {
  const total = deliveries.reduce((sum, { count }) => sum + count, 0);
  const duplicates = total - deliveries.length;
  return (
    <section class="node sandbox-target look-target" aria-labelledby="sandbox-target">
      <div class="node-head">
        <h2 id="sandbox-target">Target</h2>
        <span class="quiet">your server</span>
      </div>
      <p class="received">
        <strong class="received-count">{total}</strong> {total === 1 ? 'request' : 'requests'} received
        {duplicates === 0 ? null : (
          <span class="tone-warn">
            , {duplicates} {duplicates === 1 ? 'duplicate' : 'duplicates'}
          </span>
        )}
      </p>
      <div class="received-ids small quiet">
        {deliveries.slice(-VISIBLE_DELIVERIES_MAX).map(({ task, webhookId, count }) => (
          <p key={webhookId}>
            {task} · <code>webhook-id: {webhookId}</code> × {count}
          </p>
        ))}
      </div>
    </section>
  );
}
