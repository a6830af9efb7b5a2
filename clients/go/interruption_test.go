//go:build go1.20

package xcron

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestInterruptedHandlerUsesNoAttempt(t *testing.T) {
	started, causes := make(chan struct{}), make(chan error, 10)
	stop := startWorker(t, nodes.URL, Worker{Name: "interrupted", Concurrency: 6, StopTimeout: time.Millisecond, Handler: func(run Run) error {
		started <- struct{}{}
		<-run.Context().Done()
		cause := context.Cause(run.Context())
		causes <- cause
		return map[string]error{"/cause": cause, "/other": errors.New("closed"), "/fatal": NonRetryable(cause)}[run.Path]
	}})
	start := func(path, delivery string) Task {
		task := enqueue("xcron://interrupted"+path, NewTask{Retry: &Retry{Attempts: 1}, Delivery: delivery})
		<-started
		return task
	}
	must(nodes.Cancel(ctx, start("/", "").ID))
	equal(t, errors.Is(<-causes, ErrWorkerStopping), false)

	tasks := []Task{start("/", ""), start("/cause", ""), start("/other", ""), start("/fatal", ""), start("/", "at_most_once")}
	stop()
	var results []string
	for _, task := range tasks {
		cause := <-causes
		equal(t, errors.Is(cause, ErrWorkerStopping) && errors.Is(cause, context.Canceled), true)
		results = append(results, latestRun(task).Attempts[0].Result)
	}
	equal(t, results, []string{"withheld", "withheld", "withheld", "failed", "failed"})
}
