import { escapeBidiOverrides, formatTaskLabel, type LabelledTask } from './names.ts';

/** Shows a task's name inside `<bdi>`, so that its writing direction does not affect the surrounding text. */
export const TaskName = ({ task }: { readonly task: LabelledTask }) => (
  <bdi>{escapeBidiOverrides(formatTaskLabel(task))}</bdi>
);
