/**
 * The due time of a row in `executions`. Unlike `json_extract`, this expression does not parse the document, and cannot
 * fail on a corrupt one. The member precedes all user data in the document (`encodeExecution`).
 */
export const SCHEDULED_AT_SQL = `CAST(substr(document, instr(document, '"scheduledAtMs":') + 16, 17) AS INTEGER)`;

/**
 * Orders all executions by due time. A file that lacks the index gets it when it is opened for writing. SQLite maintains
 * an index on an expression by itself, so the index stays valid if an older xcron writes to the file.
 */
export const EXECUTION_INDEX_SCHEMA = `CREATE INDEX IF NOT EXISTS executions_by_time ON executions (${SCHEDULED_AT_SQL}, task_id, run)`;
