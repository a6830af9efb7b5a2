package xcron

import (
	"context"
	"net/http"
	"strings"
	"testing"
)

func TestJobSucceedsWithResultThatCannotBeStored(t *testing.T) {
	cycle := map[string]any{}
	cycle["self"] = cycle
	results := map[string]any{"16384 bytes": strings.Repeat("<", 16383), "cycle": cycle}
	app := NewApp(nodes, "unstored")
	act := DefineWithResult(app, "act", func(_ context.Context, job *Job[string]) (any, error) { return results[job.Data], nil }, nil)
	startApp(t, app)
	check := func() {
		for cause := range results {
			job := must(act.Enqueue(ctx, cause, nil))
			_, err := job.Result(ctx)
			view := must(act.Get(ctx, job.ID))
			equal(t, []any{IsCode(err, "result_not_stored"), view.State, strings.Contains(view.ResultError, cause)}, []any{true, "succeeded", true})
		}
	}
	check()
	defer app.Record()()
	check()
}

func TestReturnedResponseCountsByItsStatus(t *testing.T) {
	app := NewApp(nodes, "responses")
	fetch := DefineWithResult(app, "fetch", func(_ context.Context, job *Job[int]) (*http.Response, error) {
		return &http.Response{StatusCode: job.Data}, nil
	}, &JobOptions{Retry: &Retry{Attempts: 1}})
	startApp(t, app)
	for returned, status := range map[int]int{500: 500, 429: 500, 410: 422} {
		equal(t, failureOf(t, must(fetch.Enqueue(ctx, returned, nil))).LastAttempt.Status, status)
	}
}
