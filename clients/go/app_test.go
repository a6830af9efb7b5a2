package xcron

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// selfPanicking panics with itself, which fmt does not recover from.
type selfPanicking struct{}

func (e selfPanicking) Error() string { panic(e) }

type panickingIs struct{ error }

func (panickingIs) Is(error) bool { panic("broken") }

func TestErrorWhoseMethodPanicsFailsOnlyTheAttempt(t *testing.T) {
	var missing *fs.PathError
	errs := []error{missing, fmt.Errorf("scan: %w", missing), selfPanicking{}, panickingIs{io.EOF}, (*PanicError)(nil), NonRetryable(missing)}
	app := NewApp(nodes, "broken-errors")
	scan := Define(app, "scan", func(_ context.Context, job *Job[int]) error { return errs[job.Data] }, &JobOptions{Retry: &Retry{Attempts: 1}})
	reported, _ := startApp(t, app)
	for at, status := range []int{500, 500, 500, 500, 500, 422} {
		attempt := failureOf(t, must(scan.Enqueue(ctx, at, nil))).LastAttempt
		equal(t, []any{attempt.Status, attempt.Excerpt}, []any{status, (<-reported).Error()})
		equal(t, strings.Contains(attempt.Excerpt, "a method of that error panicked"), true)
	}
}

func TestRecordedJobsRunInlineThroughTheMiddleware(t *testing.T) {
	type tenant struct{}
	var events []string
	app := NewApp(&Client{URL: "no node"}, "recorded")
	for _, name := range []string{"outer", "inner"} {
		app.Use(func(ctx context.Context, run Run, next func(context.Context) error) error {
			err := next(context.WithValue(ctx, tenant{}, name))
			events = append(events, fmt.Sprint(name, " ", run.JobName, " ", err))
			return err
		})
	}
	crash := Define(app, "crash", func(context.Context, *Job[None]) error { panic("broken") }, nil)
	show := DefineWithResult(app, "show", func(ctx context.Context, job *Job[map[string]any]) (string, error) {
		must(crash.Enqueue(ctx, None{}, nil))
		return fmt.Sprintf("%v %T %d", job.Context().Value(tenant{}), job.Data["id"], job.Attempt), nil
	}, nil)
	stop := app.Record()
	job := must(show.Enqueue(ctx, map[string]any{"id": 7}, &EnqueueOptions{Delay: time.Hour}))
	equal(t, show.Recorded(), []EnqueueItem[map[string]any]{{map[string]any{"id": 7.0}, EnqueueOptions{Delay: time.Hour}}})
	equal(t, must(show.Cancel(ctx, "a")), false)
	equal(t, must(job.Result(ctx)), "inner float64 1")
	var panicked *PanicError
	equal(t, errors.As(app.RunRecorded(ctx), &panicked), true)
	equal(t, app.RunRecorded(ctx), nil)
	equal(t, events, []string{"inner show <nil>", "outer show <nil>", "inner crash broken", "outer crash broken"})
	stop()
	_, err := crash.Enqueue(ctx, None{}, nil)
	equal(t, err != nil, true)
}

func TestNotificationRunsTheJobThatItsURLNames(t *testing.T) {
	app, received := NewApp(nodes, "notified"), make(chan Notification, 1)
	var alertID string
	alert := func(_ context.Context, job *Job[Notification]) error {
		alertID = job.TaskID
		received <- job.Data
		return nil
	}
	Define(app, "alert", alert, &JobOptions{Retry: &Retry{Attempts: 3}, Timeout: "2m"})
	options := &JobOptions{OnFailure: &Notice{URL: "xcron://notified/alert?a=b"}}
	charge := Define(app, "charge", func(context.Context, *Job[None]) error { return ErrGiveUp }, options)
	startApp(t, app)
	job := must(charge.Enqueue(ctx, None{}, nil))
	got := <-received
	equal(t, []any{got.Type, got.Task.ID, got.Execution.Attempts, got.Response.Excerpt}, []any{"execution.failed", job.ID, 1, "given up"})
	var own JobOptions
	must(0, nodes.Call(ctx, "GET", taskPath(alertID), nil, &own, true))
	equal(t, []any{own.Retry.Attempts, own.Timeout}, []any{3, "2m"})
	_, err := app.execute(Run{Path: "/alert", Body: []byte(`{"type": "invoice"}`)})
	equal(t, errors.Is(err, ErrGiveUp), true)
}

func TestJobWithoutHandlerTakesTheSettingsOfItsWorker(t *testing.T) {
	job := must(Define[None](NewApp(nodes, "declared"), "refund", nil, nil).Enqueue(ctx, None{}, nil))
	app, attempts := NewApp(nodes, "declared"), make(chan int, 16)
	refund := func(_ context.Context, job *Job[None]) error {
		attempts <- job.Attempt
		if job.Attempt > 1 {
			return nil
		}
		return errors.New("the bank is down")
	}
	Define(app, "refund", refund, &JobOptions{Delivery: "at_most_once", Priority: 1, Tags: []string{"own"}})
	startApp(t, app)
	_, err := job.Result(ctx)
	var own JobOptions
	must(0, nodes.Call(ctx, "GET", taskPath(job.ID), nil, &own, true))
	equal(t, []any{err != nil, len(attempts), own.Delivery, own.Priority, len(own.Tags)}, []any{true, 1, "at_most_once", 1, 0})
}

func TestWorkerDeclares200JobsWithSettings(t *testing.T) {
	app, handler := NewApp(nodes, "many"), func(context.Context, *Job[None]) error { return nil }
	Define(app, "a-plain", handler, &JobOptions{Tags: []string{"own"}})
	for number := 100; number < 300; number++ {
		Define(app, fmt.Sprint("job-", number), handler, &JobOptions{Priority: 1})
	}
	Define(app, "refund", handler, &JobOptions{Delivery: "at_most_once"})
	declared := app.declareSettings()
	equal(t, []any{len(declared), declared["refund"].Delivery, declared["job-298"].Priority}, []any{200, "at_most_once", 1})
}

func TestJobWhoseDeadLetterWasDiscardedHasFailed(t *testing.T) {
	app := NewApp(nodes, "discarded")
	charge := Define(app, "charge", func(context.Context, *Job[None]) error { return ErrGiveUp }, nil)
	startApp(t, app)
	job := must(charge.Enqueue(ctx, None{}, nil))
	_, err := job.Result(ctx)
	equal(t, err != nil, true)
	must(0, nodes.Call(ctx, "POST", taskPath(job.ID)+"/executions/1/discard", nil, nil, false))
	_, err = job.Result(ctx)
	var failed *JobFailedError
	equal(t, errors.As(err, &failed) && failed.State == "failed", true)
}

func TestOnlyExitingWorkerFailsAbandonedAttempts(t *testing.T) {
	release := make(chan None)
	defer close(release)
	for exits, status := range map[bool]int{true: 500, false: 0} {
		// Such a context also ends without a signal, in a process that continues.
		signalled, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
		app, reported := NewApp(nodes, fmt.Sprint("exiting-", exits)), make(chan error, 10)
		hang := Define(app, "hang", func(context.Context, *Job[None]) error { stop(); <-release; return nil }, &JobOptions{Timeout: "10m"})
		job := must(hang.Enqueue(ctx, None{}, nil))
		onError := func(err error, run *Run) {
			if run != nil {
				reported <- err
			}
		}
		must(0, app.Work(signalled, &WorkOptions{StopTimeout: time.Millisecond, ExitsAfterStop: exits, OnError: onError}))
		equal(t, latestRun(Task{ID: job.ID}).Attempts[0].Status, status)
		equal(t, (<-reported).Error(), "the worker stopped, and abandoned the handler")
	}
}

func TestLostLeaseIsReported(t *testing.T) {
	var isCut, isReported atomic.Bool
	isCut.Store(true)
	address := serveHTTP2(t, func(resp http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		if isCut.Load() && bytes.Contains(body, []byte(`"running":["`)) {
			panic(http.ErrAbortHandler)
		}
		req.Body = io.NopCloser(bytes.NewReader(body))
		newProxy().ServeHTTP(resp, req)
	})
	startedAt := make(chan time.Time, 1)
	startWorker(t, address, Worker{
		Name:    "cut",
		Handler: func(run Run) error { startedAt <- time.Now(); <-run.Context().Done(); return nil },
		OnError: func(err error, run *Run) {
			if run != nil && strings.Contains(err.Error(), "outlasted its lease") {
				isReported.Store(true)
			}
		},
	})
	task := enqueue("xcron://cut/", NewTask{Timeout: "1s", Retry: &Retry{Attempts: 1}})
	expiresAt := (<-startedAt).Add(time.Second)
	waitForLastRun(t, task, "failed")
	until(t, func() bool { return time.Now().After(expiresAt) })
	isCut.Store(false)
	until(t, isReported.Load)
}
