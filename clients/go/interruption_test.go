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

func TestHandlerThatReturnsSucceedsUnlessItHasSeenTheCancellation(t *testing.T) {
	started := make(chan struct{})
	// Each handler learns of the stop through the worker's own context, which no real handler can reach.
	reads := map[string]func(context.Context){
		"/nothing": func(context.Context) {},
		"/value":   func(ctx context.Context) { ctx.Value(started) },
		"/err":     func(ctx context.Context) { _ = ctx.Err() },
		"/cause":   func(ctx context.Context) { _ = context.Cause(ctx) },
		"/child":   func(ctx context.Context) { _, cancel := context.WithCancel(ctx); cancel() },
	}
	stop := startWorker(t, nodes.URL, Worker{Name: "unaware", Concurrency: len(reads), StopTimeout: time.Millisecond, Handler: func(run Run) error {
		err := run.Context().Err()
		started <- struct{}{}
		<-run.Context().(*handlerContext).Context.Done()
		reads[run.Path](run.Context())
		return err
	}})
	var tasks []Task
	for _, path := range []string{"/nothing", "/value", "/err", "/cause", "/child"} {
		tasks = append(tasks, enqueue("xcron://unaware"+path, NewTask{Retry: &Retry{Attempts: 1}}))
		<-started
	}
	stop()
	var results []string
	for _, task := range tasks {
		results = append(results, latestRun(task).Attempts[0].Result)
	}
	equal(t, results, []string{"succeeded", "succeeded", "withheld", "withheld", "withheld"})
}
