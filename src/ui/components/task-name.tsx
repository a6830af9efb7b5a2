import { escapeBidiOverrides, type LabelledTask, taskLabel } from './names.ts';

/** Shows a task's name inside `<bdi>`, so that its writing direction does not affect the surrounding text. */
export const TaskName = ({ task }: { readonly task: LabelledTask }) => (
  <bdi>{escapeBidiOverrides(taskLabel(task))}</bdi>
);
