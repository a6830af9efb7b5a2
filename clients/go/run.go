package xcron

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

// Run is a received callback.
type Run struct {
	ID            string // The same for all attempts. Use it to deduplicate work.
	TaskID        string
	JobName       string // Empty unless an App runs the job.
	ScheduledAt   time.Time
	PlannedAt     time.Time // The time in the schedule. It is earlier than ScheduledAt if the task has jitter.
	NominalAt     time.Time // The time that the schedule names, before a move to a workday and jitter.
	LastSuccessAt *time.Time
	Attempt       int
	ReportToken   string // Pass it to Report if the task's completion is "report".
	Path          string // The path and query of an xcron:// URL. For HTTP callbacks, get them from your server.
	Header        http.Header
	Body          []byte

	method     string
	ctx        context.Context
	onProgress func(percent int, message string)
	log        *jobLog
}

// Context returns a context that a worker cancels when the handler should stop. It has the values of the worker's context. For
// an HTTP callback, it is never cancelled.
func (run Run) Context() context.Context {
	if run.ctx == nil {
		return context.Background()
	}
	return run.ctx
}

func parseRun(header http.Header, body []byte, path string) (Run, error) {
	run := Run{
		ID:          header.Get("webhook-id"),
		TaskID:      header.Get("xcron-task-id"),
		ReportToken: header.Get("xcron-report-token"),
		Path:        path,
		Header:      header,
		Body:        body,
	}
	var err error
	if run.ScheduledAt, err = time.Parse(time.RFC3339, header.Get("xcron-scheduled-at")); err != nil {
		return run, err
	}
	if run.PlannedAt, err = time.Parse(time.RFC3339, header.Get("xcron-planned-at")); err != nil {
		run.PlannedAt = run.ScheduledAt
	}
	// The header is only sent if it differs from the due time.
	if run.NominalAt, err = time.Parse(time.RFC3339, header.Get("xcron-nominal-at")); err != nil {
		run.NominalAt = run.ScheduledAt
	}
	if last, err := time.Parse(time.RFC3339, header.Get("xcron-last-success-at")); err == nil {
		run.LastSuccessAt = &last
	}
	run.Attempt, err = strconv.Atoi(header.Get("xcron-attempt"))
	return run, err
}
