package xcron

import (
	"encoding/json"
	"time"
)

// LastRun summarizes the most recent run of a task.
type LastRun struct {
	ID          string     `json:"id"`
	State       string     `json:"state"`
	ScheduledAt time.Time  `json:"scheduled_at"`
	EndedAt     *time.Time `json:"ended_at"`
	Status      int        `json:"status"`
	Error       string     `json:"error"`
	Attempts    int        `json:"attempts"`
}

// Execution is a run with its attempts.
type Execution struct {
	ID            string     `json:"id"`
	TaskID        string     `json:"task_id"`
	Run           int        `json:"run"`
	Trigger       string     `json:"trigger"`
	ScheduledAt   time.Time  `json:"scheduled_at"`
	NominalAt     time.Time  `json:"nominal_at"`
	Late          bool       `json:"late"`
	State         string     `json:"state"`
	Failures      int        `json:"failures"`
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	DeadlineAt    *time.Time `json:"deadline_at"`
	CreatedAt     time.Time  `json:"created_at"`
	EndedAt       *time.Time `json:"ended_at"`
	Attempts      []Attempt  `json:"attempts"`
	// The JSON value that a succeeded run stored, or nil.
	Result json.RawMessage `json:"result,omitempty"`
	// Why the result of a succeeded run was not stored.
	ResultError string `json:"result_error,omitempty"`
	// Who requested the manual run, the backfill or the chain. Empty for a scheduled run.
	RequestedBy string `json:"requested_by,omitempty"`
	// Who stopped the run, if anyone did.
	CancelledBy string `json:"cancelled_by,omitempty"`
	// "failed" or "missed", if the next run ended the retries of this one. Also "failed" if Repaired is true.
	CountsAs string `json:"counts_as,omitempty"`
	// Whether the run was a dead letter, and a backfill has replaced it.
	Repaired bool `json:"repaired,omitempty"`
	// What the run waits or has waited for. Only for a task with After, and not for a manual run.
	Upstream []UpstreamRun `json:"upstream,omitempty"`
	// When the run stopped waiting for Upstream, or nil.
	ReleasedAt *time.Time `json:"released_at,omitempty"`
}

// UpstreamRun is the matching run of one key in After. The fields that identify it are zero if there is none, or it is not retained.
type UpstreamRun struct {
	Key         string `json:"key"`
	State       string `json:"state"` // "pending", "succeeded", "failed", "missed" or "blocked".
	ExecutionID string `json:"execution_id"`
	TaskID      string `json:"task_id"`
	Run         int    `json:"run"`
}

// Attempt is one request to the target.
type Attempt struct {
	Number    int        `json:"number"`
	Result    string     `json:"result"`
	NodeID    string     `json:"node_id"`
	StartedAt *time.Time `json:"started_at"`
	EndedAt   *time.Time `json:"ended_at"`
	Status    int        `json:"status"`
	Error     string     `json:"error"`
	Excerpt   string     `json:"excerpt"`
	// The type and the stack of the handler's error.
	ErrorType  string `json:"error_type,omitempty"`
	ErrorStack string `json:"error_stack,omitempty"`
	// The last lines that the handler has logged.
	Log string `json:"log,omitempty"`
	// The worker that had a failed attempt. Nil for other attempts.
	Worker *AttemptWorker `json:"worker,omitempty"`
}

// AttemptWorker identifies the process of a worker. A field that the worker did not report is zero.
type AttemptWorker struct {
	Host string `json:"host"`
	PID  int    `json:"pid"`
}

// Failure is a run that has failed permanently. Its Task has only the ID, namespace, key, name and state.
type Failure struct {
	Task      Task      `json:"task"`
	Execution Execution `json:"execution"`
}
