/**
 * Shrinks a case that breaks its law, by leaving out one part after another while the law stays broken. The shrinker
 * of fast-check needs hundreds of tries for a scenario, and each try plays two worlds.
 */
import { isRecord } from '../../../src/lib/base/is-record.ts';
import { type Case, judgeCase, narrowCase } from './cases.ts';
import { omitFields } from './fields.ts';
import { PLAIN_TASK, type Scenario, type TaskPlan } from './scenario.ts';

const TRIES_MAX = 120;

export interface Failure {
  readonly brokenCase: Case;
  readonly message: string;
}

export async function shrinkFailure(failure: Failure): Promise<Failure> {
  let smallest = failure;
  const tried = new Set([JSON.stringify(failure.brokenCase)]);
  // After a success, the search continues at the same position, because the earlier parts were needed a moment ago.
  let position = 0;
  while (tried.size < TRIES_MAX) {
    const untried = listSmallerCases(smallest.brokenCase).map((one) => (tried.has(JSON.stringify(one)) ? null : one));
    const next = untried.slice(position).find((one) => one !== null) ?? untried.find((one) => one !== null);
    if (next === undefined) break;
    position = untried.indexOf(next);
    tried.add(JSON.stringify(next));
    const verdict = await judgeCase(next);
    if (verdict.kind === 'broken') smallest = { brokenCase: next, message: verdict.message };
  }
  return smallest;
}

function listSmallerCases(given: Case): Case[] {
  const cases = listSmallerScenarios(given.scenario).map((scenario) => narrowCase({ ...given, scenario }));
  const { choice } = given;
  if (!isRecord(choice) || !Array.isArray(choice.fields)) return cases;
  const choices = listShorterLists(choice.fields).map((fields) => ({ ...choice, fields }));
  return [...cases, ...choices.map((smaller) => ({ ...given, choice: smaller }))];
}

function listSmallerScenarios(scenario: Scenario): Scenario[] {
  const { a, b, steps } = scenario;
  return [
    { ...scenario, b: null },
    ...listShorterLists(steps).map((shorter) => ({ ...scenario, steps: shorter })),
    ...listSimplerPlans(a).map((simpler) => ({ ...scenario, a: simpler })),
    ...(b === null ? [] : listSimplerPlans(b)).map((simpler) => ({ ...scenario, b: simpler })),
  ];
}

const listSimplerPlans = <Plan extends TaskPlan>(plan: Plan): Plan[] => [
  { ...plan, fields: {} },
  { ...plan, isJob: false },
  { ...plan, target: PLAIN_TASK.target },
  ...Object.keys(plan.fields).map((name) => ({ ...plan, fields: omitFields(plan.fields, [name]) })),
];

/** Leaves out everything, and then each item, from the last to the first. */
const listShorterLists = <T>(items: readonly T[]): T[][] => [
  [],
  ...items.map((_, index) => items.toSpliced(index, 1)).toReversed(),
];
