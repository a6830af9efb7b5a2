import { featureLevelOf } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';
import { ok } from '../../result.ts';
import type { CommandId, CreateTask, PutTask } from '../../tasks/command.ts';
import type { DecisionContext } from '../../tasks/decide.ts';
import { planPut } from '../../tasks/put.ts';
import type { TaskId } from '../../tasks/task.ts';
import { namespacedKeyOf } from '../../tasks/whole-key.ts';
import type { Consistency, Overview, ReadOutcome, Rehearsed, UnavailableReason } from '../api.ts';
import type { LeaderDuties } from '../due/leader-duties.ts';
import type { Scheduler } from '../due/scheduler.ts';
import { holderOf } from '../key-holder.ts';
import { AnsweringAsks, type AskingLeader, ThroughLeader } from '../log/asking.ts';
import type { Answer, Ask, MeasuredNote } from '../log/peer-notes.ts';
import { Operating } from '../operations/operating.ts';
import type { Reporting } from '../sending/reporting.ts';
import type { SharedParts } from '../shared-parts.ts';
import { Acknowledging } from './acknowledging.ts';
import { JobReports } from './job-reports.ts';
import { createOverview } from './overview.ts';
import { Reads } from './reads.ts';
import { rehearse } from './rehearsing.ts';
import { Submitting, SubmittingMany, unchanged } from './submitting.ts';
import { TargetRequests } from './target-requests.ts';
import { creationWithoutAnswer, Writing, WritingMany } from './writing.ts';

/** Everything that is asked of a node: writes, reads, operations of the cluster, and the questions of other nodes. */
interface RequestsOptions extends SharedParts {
  readonly asking: AskingLeader;
  readonly send: (to: MemberId, note: MeasuredNote) => void;
  readonly scheduler: Scheduler;
  readonly duties: LeaderDuties;
  readonly reporting: Reporting;
  /** Returns why writes are not accepted now, or null if they are. */
  readonly closedToWrites: () => UnavailableReason | null;
  /** Returns why reads are not answered now, or null if they are. */
  readonly closedToReads: (consistency: Consistency) => UnavailableReason | null;
}

/** No task has this id. A read of it only asks whether the leader still leads. */
const NO_TASK = '1' as TaskId;

export class Requests {
  readonly acknowledging: Acknowledging;
  readonly writing: Writing;
  readonly writingMany: WritingMany;
  readonly operating: Operating;
  readonly reads: Reads;
  readonly overview: Overview;
  readonly answering: AnsweringAsks;
  readonly jobReports: JobReports;
  readonly targets: TargetRequests;
  readonly #options: RequestsOptions;
  readonly #submitting: Submitting;
  readonly #submittingMany: SubmittingMany;
  readonly #contextOf: (by: string) => DecisionContext;

  constructor(options: RequestsOptions) {
    const { core, identity, events, scheduler, isAlone, nextAskId, clock, planner, projection } = options;
    this.#options = options;
    this.#contextOf = (by) => {
      const nowMs = clock.nowMs();
      const { limits } = projection.entities.meta();
      return { nowMs, logTimeMs: nowMs, planner, by, level: featureLevelOf(core.configuration), limits };
    };
    const acknowledging = new Acknowledging(core);
    const level = (): number => featureLevelOf(core.configuration);
    const submitting = new Submitting({
      ...options,
      level,
      untilSilent: (index, taskId) => acknowledging.untilSilent(index, scheduler.holdersOf(taskId)),
    });
    const throughLeader = new ThroughLeader({ ...options, closed: options.closedToWrites });
    this.acknowledging = acknowledging;
    this.#submitting = submitting;
    this.writing = new Writing({
      clock,
      submitting,
      level,
      throughLeader,
      nextCommandId: () => (isAlone() ? null : nextAskId()),
      closed: options.closedToWrites,
      unchangedBy: (command, by) => this.#unchangedBy(command, by),
      withoutAnswer: (commandId, command, by) =>
        creationWithoutAnswer(commandId, command, this.#contextOf(by), options),
    });
    const submittingMany = new SubmittingMany({ ...options, submitting });
    this.#submittingMany = submittingMany;
    this.writingMany = new WritingMany({ ...options, throughLeader, submittingMany, level, writing: this.writing });
    this.operating = new Operating({
      ...options,
      throughLeader,
      nodeId: identity.nodeId,
      untilSilent: (index) => acknowledging.untilSilent(index, null),
    });
    this.reads = new Reads({ ...options, closed: options.closedToReads });
    this.overview = createOverview((...about) => this.reads.list(...about), projection, clock, planner);
    this.jobReports = new JobReports({ ...options, reads: this.reads, closed: options.closedToWrites });
    this.targets = new TargetRequests({ ...options, throughLeader });
    this.answering = new AnsweringAsks({
      ...options,
      answer: (askId, ask) => this.#answer(askId, ask),
      failed: (from, error) => events.dropped(from, `an ask that failed: ${String(error)}`),
    });
  }

  termBegun(): void {
    this.acknowledging.termBegun();
    this.operating.ends.termBegun();
  }

  async #unchangedBy(command: PutTask, by: string) {
    const read = await this.reads.task(command.draft);
    if (!read.ok || read.value === undefined) return null;
    const judged = planPut(command, read.value, this.#contextOf(by));
    return judged.ok && judged.value.kind === 'unchanged' ? unchanged(read.value) : null;
  }

  /** The leader confirms one read. The others see at least as much. */
  async rehearse(commands: readonly (CreateTask | PutTask)[], by: string): Promise<ReadOutcome<readonly Rehearsed[]>> {
    const confirmed = await this.reads.task(NO_TASK);
    if (!confirmed.ok) return confirmed;
    const rehearsed: Rehearsed[] = [];
    for (const command of commands) {
      const key = namespacedKeyOf(command.draft);
      const holder = key === null ? null : await holderOf(this.#options.projection, key);
      rehearsed.push(rehearse(command, holder ?? { task: undefined, past: null }, this.#contextOf(by)));
    }
    return ok(rehearsed);
  }

  /** Does what another node has asked this one for, because this one leads. */
  async #answer(askId: CommandId, ask: Ask): Promise<Answer> {
    const { reporting, duties } = this.#options;
    const { ends } = this.operating;
    switch (ask.type) {
      case 'submit':
        return {
          type: 'submitted',
          outcome: await this.#submitting.submit(ask.command, ask.by, askId),
          takesMany: true,
        };
      case 'submit-many':
        return { type: 'submitted-many', outcomes: await this.#submittingMany.submit(ask.commands, ask.by, askId) };
      case 'operate':
        return { type: 'operated', outcome: await this.operating.decide(ask.operation, ask.by, askId) };
      case 'targets':
        return { type: 'targets', seen: this.targets.here(ask.retry) };
      case 'report':
        return takenIf(await reporting.decide(ask.report));
      case 'operation-ended':
        return takenIf(await ends.decide(ask));
      case 'start':
        return takenIf(await duties.makeKnown(ask.nodeId, ask.instance, ask.incarnation));
    }
  }
}

const takenIf = (isCommitted: boolean): Answer => ({ type: isCommitted ? 'taken' : 'not-leading' });
