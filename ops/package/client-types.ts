import type { NewTask, Task } from '../../src/client/types.ts';
import type { RequestFields, ResponseFields } from '../../src/tasks/fields/field-types.ts';
import type { FieldName } from '../../src/tasks/fields/task-fields.ts';

/**
 * The package has the types of the client as one file that reads no other, so they are written by hand. This file does
 * not compile if a field of the table (task-fields.ts) is missing there, or has another type.
 */
({}) as ResponseFields satisfies Pick<Task, FieldName>;
({}) as Pick<Task, FieldName> satisfies ResponseFields;
({}) as RequestFields satisfies Pick<NewTask, FieldName>;
