import { join, resolve } from 'node:path';
import { shellQuote } from '../../lib/text/shell-quote.ts';
import { type Machine, OPERATOR, PORTS } from './init-machines.ts';
import { type ClusterChange, type ClusterUpdate, listPreviousHosts } from './init-operator-folder.ts';
import { type ClusterPlan, SUBJECT_PREFIX } from './init-templates.ts';

const formatStep = (text: string, ...lines: readonly string[]): string => [text, ...lines].join('\n     ');

/** Returns what `xcron cluster init` prints after it has written the folders. */
export function formatNextSteps(plan: ClusterPlan, change: ClusterChange, dir: string, expiry: Date): string {
  const folders = [...plan.machines.map(({ name }) => name), OPERATOR].map((folder) => `${folder}/`);
  const steps = change.kind === 'create' ? listCreationSteps(plan, dir) : listUpdateSteps(plan, change, dir);
  return [
    `Wrote ${folders.join(', ')} in ${resolve(dir)}`,
    ...(plan.apiNames.length > 0 ? [`The API's certificates are also valid for ${plan.apiNames.join(', ')}.`] : []),
    ...(change.kind === 'update' ? listWarnings(plan, change) : []),
    '',
    ...steps.map((step, index) => `${index + 1}. ${step}`),
    '',
    `All nodes share api-token and cluster-secret. Keep ${OPERATOR}/ safe and off the nodes: it has the CA's key.`,
    `The certificates expire on ${expiry.toISOString().slice(0, 10)}. Renew them with --from: see docs/high-availability.md.`,
  ].join('\n');
}

function listWarnings({ scheme, apiNames }: ClusterPlan, { from, moved, removed }: ClusterUpdate): readonly string[] {
  const warnings = moved.map(
    ({ name, host }) =>
      `Warning: the host of ${name} changes from ${listPreviousHosts(from, name).join(' or ')} to ${host}.`,
  );
  if (moved.length > 0)
    warnings.push('If that is a mistake, discard these folders, and repeat the command with the right hosts.');
  if (removed.length > 0)
    warnings.push(
      `Left out, and now without a NATS login: ${removed.join(', ')}. ` +
        'If that is a mistake, discard these folders, and repeat the command with every NAME=HOST and --worker.',
    );
  const dropped = from.apiNames?.filter((name) => name !== '' && !apiNames.includes(name)) ?? [];
  if (dropped.length > 0) warnings.push(`The API's certificates are no longer valid for ${dropped.join(', ')}.`);
  if (scheme === 'https' && from.apiNames === null) {
    warnings.push(
      'The existing nodes serve the API with cert.pem, which is renewed too. For --api-name and for clients on macOS,',
      'they need api-cert.pem: also copy the new xcron.toml, keeping your own settings, and restart them one at a time.',
    );
  }
  return warnings;
}

const formatPortsStep = ({ scheme }: ClusterPlan): string =>
  formatStep(
    'Open these TCP ports between the machines, and the first also to your clients:',
    `${PORTS.api} (API, ${scheme === 'https' ? 'HTTPS' : 'plain HTTP: tokens are not encrypted'}), ${PORTS.nats} (NATS clients, TLS), ${PORTS.routes} (NATS routes, TLS)`,
  );

const formatStartCommand = ({ name, host }: Machine, flags = ''): string =>
  `xcron serve --config ${name}/xcron.toml${flags}    # on ${host}`;

const listCreationSteps = (plan: ClusterPlan, dir: string): readonly string[] => [
  formatPortsStep(plan),
  formatStep(
    'Copy each folder to its machine, install nats-server there, and start the node:',
    ...plan.machines.map((machine) => formatStartCommand(machine)),
  ),
  formatStep(
    'In another shell, check the cluster and move its leadership:',
    `. ${shellQuote(resolve(dir, OPERATOR, 'env'))}`,
    'xcron cluster status',
    `nats request ${SUBJECT_PREFIX}.ops.admin.transfer '{}'`,
  ),
];

function listUpdateSteps(plan: ClusterPlan, change: ClusterUpdate, dir: string): readonly string[] {
  const { from, added, moved, removed } = change;
  const steps: string[] = [];
  const addStep = (...lines: Parameters<typeof formatStep>) => steps.push(formatStep(...lines));
  if (removed.length > 0) {
    addStep(
      'One at a time, stop each node that was left out, remove it, and delete its folder on its machine:',
      ...removed.map((name) => `xcron cluster remove ${name}`),
    );
  }
  if (added.length + moved.length > 0) steps.push(formatPortsStep(plan));
  const running = plan.machines.filter((machine) => !added.includes(machine) && !moved.includes(machine));
  if (running.length > 0) {
    addStep(
      'Copy these files over those of each running node, which loads them without a restart:',
      ...running.map(({ name, host }) => `${name}/*.pem ${name}/nats-server.conf    # to ${host}`),
    );
  }
  if (moved.length > 0) {
    addStep(
      'Stop all nodes whose host changes. Then copy all their files, keep data/ and your own settings, and start them:',
      ...moved.map((machine) => formatStartCommand(machine)),
    );
  }
  if (added.length > 0) {
    addStep(
      'Copy each new folder to its machine, install nats-server there, and start the node:',
      ...added.map((machine) => formatStartCommand(machine, machine.role === 'voter' ? ' --join' : '')),
    );
  } else if (removed.length === 0) {
    addStep(
      'If a machine replaces a lost one in a running cluster, copy the whole folder, and start it without --join.',
      'If you restore a backup on one node instead, start the others with --join: see docs/backups.md.',
    );
  }
  if (running.length > 0 && added.length + moved.length + removed.length > 0) {
    addStep(
      "Update the fallback NATS servers: copy the nats_url line to each node's xcron.toml, and restart one at a time:",
      ...running.map(({ name, host }) => `nats_url of ${name}/xcron.toml    # to ${host}`),
    );
  }
  addStep(
    `Replace ${from.path} with ${join(dir, OPERATOR)}, which the next --from needs, and check the cluster:`,
    'xcron cluster members',
  );
  return steps;
}
