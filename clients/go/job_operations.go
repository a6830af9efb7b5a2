package xcron

import (
	"context"
	"fmt"
)

// JobCounts are the jobs of a type by state.
type JobCounts struct {
	Scheduled int `json:"scheduled"`
	Queued    int `json:"queued"`
	Running   int `json:"running"`
	Paused    int `json:"paused"` // Jobs that are paused individually.
	Completed int `json:"completed"`
	Cancelled int `json:"cancelled"`
	Failed    int `json:"failed"` // Dead letters.
	// The counts may be too low, because the node is still counting or has hit a limit.
	Partial bool `json:"partial"`
}

// Counts counts the jobs of this type in the client's namespace.
func (j *JobType[T, R]) Counts(ctx context.Context) (counts JobCounts, err error) {
	if j.app.listRecorded() != nil {
		return counts, nil
	}
	var listed struct {
		Items []struct {
			Namespace, Job string
			Counts         JobCounts
		}
		Partial, Truncated bool
	}
	if _, err := j.app.client.send(ctx, request{method: "GET", path: "/job-types?app=" + j.app.name, repeatable: true}, &listed); err != nil {
		return counts, err
	}
	for _, item := range listed.Items {
		// A client without a namespace lists the types of all namespaces.
		if item.Job == j.name && item.Namespace == j.app.client.namespace() {
			counts = item.Counts
		}
	}
	counts.Partial = listed.Partial || listed.Truncated
	return counts, nil
}

// Pause pauses this job type. New jobs are accepted and wait, and running ones finish. It needs the role "operator".
func (j *JobType[T, R]) Pause(ctx context.Context) error { return j.operate(ctx, "pause-jobs") }

// Resume resumes this job type. It needs the role "operator".
func (j *JobType[T, R]) Resume(ctx context.Context) error { return j.operate(ctx, "resume-jobs") }

// CancelQueued cancels the jobs of this type that are due, delayed or waiting for a retry, and returns their number. Running jobs and
// schedules continue. After an error, some jobs may remain: call it again.
func (j *JobType[T, R]) CancelQueued(ctx context.Context) (cancelled int, err error) {
	if j.app.listRecorded() != nil {
		return 0, nil
	}
	body := map[string]any{"filter": map[string]any{"app": j.app.name, "job": j.name, "queued": true}}
	for {
		var page struct {
			Done       int
			Failed     []struct{ Error *Error }
			NextCursor string `json:"next_cursor"`
		}
		if _, err := j.app.client.send(ctx, request{method: "POST", path: "/tasks/bulk/cancel", body: body, repeatable: true}, &page); err != nil {
			return cancelled, err
		}
		cancelled += page.Done
		if len(page.Failed) > 0 {
			return cancelled, fmt.Errorf("some jobs may not be cancelled: %w", page.Failed[0].Error)
		}
		if page.NextCursor == "" {
			return cancelled, nil
		}
		body["cursor"] = page.NextCursor
	}
}

func (j *JobType[T, R]) operate(ctx context.Context, operation string) error {
	if j.app.listRecorded() != nil {
		return nil
	}
	body := map[string]string{"app": j.app.name, "job": j.name}
	if j.app.client.namespace() != "" {
		body["namespace"] = j.app.client.namespace()
	}
	_, err := j.app.client.send(ctx, request{method: "POST", path: "/v1/cluster/" + operation, body: body, needsIdempotencyKey: true}, nil)
	return err
}
