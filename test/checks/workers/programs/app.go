// This program has the calls and jobs that app.ts describes.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"xcron"
)

type object = map[string]any

type call struct {
	Method, Job, Key, IfPast, Delay, Debounce, MaxWait, Cron, Timezone string
	IfExists, IdempotencyKey, Group, ID                                string
	Data                                                               json.RawMessage
	At                                                                 time.Time
	Handle, TimeoutMs, StopTimeoutMs, Priority, GroupConcurrency       int
	Items                                                              []call
	Prune, Sync                                                        bool
}

type action struct {
	Action string `json:"action"`
	Text   string `json:"text"`
}

type greeting[Name any] struct {
	Name Name `json:"name"`
}

type PaymentError struct{ cause error }

func (e *PaymentError) Error() string { return "the payment failed: " + e.cause.Error() }
func (e *PaymentError) Unwrap() error { return e.cause }

var (
	app        = xcron.NewApp(&xcron.Client{URL: os.Args[1], Namespace: os.Args[4]}, os.Args[2])
	version, _ = strconv.Atoi(os.Args[3])
	jobs       = map[string]func(context.Context, call) (any, error){}
	handles    []*xcron.EnqueuedJob[any]
	hasAborted atomic.Bool
)

func printEvent(event object) {
	line, _ := json.Marshal(event)
	fmt.Println(string(line))
}

func act(ctx context.Context, job *xcron.Job[action]) (any, error) {
	isFinished := func() bool {
		_, err := os.Stat(fmt.Sprintf("%s-%d", job.ID, job.Attempt))
		return err == nil
	}
	snoozes := job.Data.Action == "snooze" && !isFinished()
	printEvent(object{"event": "start", "id": job.ID, "attempt": job.Attempt, "text": job.Data.Text})
	if snoozes {
		return nil, xcron.Snooze(time.Second)
	}
	switch job.Data.Action {
	case "throw":
		return nil, &PaymentError{errors.New("the card has expired")}
	case "give-up":
		return nil, xcron.NonRetryable(errors.New("the order does not exist"))
	case "retry-after":
		return nil, xcron.RetryAfter(10*time.Minute, nil)
	}
	if job.Data.Action == "hang" && job.Attempt == 1 {
		time.Sleep(time.Hour)
	}
	if job.Data.Action == "outlast" {
		for !hasAborted.Load() {
			time.Sleep(50 * time.Millisecond)
		}
		return job.Data.Text, nil
	}
	for job.Data.Action == "hold" && !isFinished() && ctx.Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
	if ctx.Err() != nil {
		printEvent(object{"event": "abort"})
		hasAborted.Store(true)
	}
	return job.Data.Text, ctx.Err()
}

func echo(_ context.Context, job *xcron.Job[any]) (any, error) { return job.Data, nil }

func notified(_ context.Context, job *xcron.Job[xcron.Notification]) (any, error) {
	printEvent(object{"event": "notification", "text": job.Data.Type + " " + job.Data.Task.ID})
	return nil, nil
}

func printOutcome(ctx context.Context, run xcron.Run, next func(context.Context) error) error {
	outcome, err := "succeeded", next(ctx)
	if err != nil {
		outcome = err.Error()
	}
	printEvent(object{"event": "middleware", "text": fmt.Sprintf("%s %d: %s", run.JobName, run.Attempt, outcome)})
	return err
}

func getVersion[T any](context.Context, *xcron.Job[T]) (any, error) { return version, nil }

func define[T any](name string, handler func(context.Context, *xcron.Job[T]) (any, error), options *xcron.JobOptions) *xcron.JobType[T, any] {
	job := xcron.DefineWithResult(app, name, handler, options)
	jobs[name] = func(ctx context.Context, c call) (any, error) {
		if c.Method == "cancel" {
			return job.Cancel(ctx, c.Key)
		}
		if c.Method == "cancelQueued" {
			return job.CancelQueued(ctx)
		}
		if c.Method == "resultById" {
			return job.Result(ctx, c.ID)
		}
		if c.Method == "enqueue" {
			item := toItem[T](c)
			handle, err := job.Enqueue(ctx, item.Data, &item.Options)
			if err != nil {
				return nil, err
			}
			return describeHandle(handle), nil
		}
		var items []xcron.EnqueueItem[T]
		for _, one := range c.Items {
			items = append(items, toItem[T](one))
		}
		outcomes := []object{}
		for _, result := range job.EnqueueMany(ctx, items) {
			if result.Err != nil {
				outcomes = append(outcomes, describeError(result.Err))
			} else {
				outcomes = append(outcomes, describeHandle(result.Job))
			}
		}
		return outcomes, nil
	}
	return job
}

func toItem[T any](c call) (item xcron.EnqueueItem[T]) {
	if err := json.Unmarshal(c.Data, &item.Data); err != nil {
		panic(err)
	}
	item.Options = xcron.EnqueueOptions{Key: c.Key, At: c.At, IfPast: c.IfPast, Cron: c.Cron, Timezone: c.Timezone}
	item.Options.IfExists, item.Options.IdempotencyKey = c.IfExists, c.IdempotencyKey
	item.Options.Priority, item.Options.Group, item.Options.GroupConcurrency = c.Priority, c.Group, c.GroupConcurrency
	item.Options.Delay, _ = time.ParseDuration(c.Delay + c.Debounce) // At most one is set.
	item.Options.MaxWait, _ = time.ParseDuration(c.MaxWait)
	return item
}

func describeHandle(handle *xcron.EnqueuedJob[any]) object {
	handles = append(handles, handle)
	return object{"handle": len(handles) - 1, "id": handle.ID, "nextAt": handle.NextAt, "duplicate": handle.Duplicate}
}

func execute(ctx context.Context, c call) (any, error) {
	switch c.Method {
	case "result":
		if c.TimeoutMs > 0 {
			limited, cancel := context.WithTimeout(ctx, time.Duration(c.TimeoutMs)*time.Millisecond)
			defer cancel()
			ctx = limited
		}
		return handles[c.Handle].Result(ctx)
	case "results":
		results, errs := make([]any, len(handles)), make(chan error, len(handles))
		for at := range handles {
			go func(at int) {
				var err error
				results[at], err = handles[at].Result(ctx)
				errs <- err
			}(at)
		}
		for range handles {
			if err := <-errs; err != nil {
				return nil, err
			}
		}
		return results, nil
	case "sync":
		results, err := app.Sync(ctx, &xcron.SyncOptions{Prune: c.Prune})
		keys := map[string][]string{}
		for key, result := range results {
			keys[result] = append(keys[result], key)
		}
		return keys, err
	case "work":
		ctx, _ := signal.NotifyContext(ctx, syscall.SIGTERM)
		go func() {
			options := xcron.WorkOptions{Concurrency: 2, SkipSync: !c.Sync, ExitsAfterStop: true}
			options.StopTimeout = time.Duration(c.StopTimeoutMs) * time.Millisecond
			if err := app.Work(ctx, &options); err != nil {
				log.Fatal(err)
			}
			os.Exit(0)
		}()
		return nil, nil
	}
	return jobs[c.Job](ctx, c)
}

func describeError(err error) object {
	var failed *xcron.JobFailedError
	var refused *xcron.Error
	switch {
	case errors.As(err, &failed):
		return object{"kind": "failed", "state": failed.State, "type": failed.LastAttempt.ErrorType, "message": err.Error()}
	case errors.As(err, &refused):
		return object{"kind": "refused", "code": refused.Code, "message": err.Error()}
	case errors.Is(err, context.DeadlineExceeded):
		return object{"kind": "timeout"}
	}
	panic(err)
}

func main() {
	define("echo", echo, &xcron.JobOptions{Priority: 2, Retention: "1h"})
	actOptions := &xcron.JobOptions{Retry: &xcron.Retry{Attempts: 2, Backoff: "100ms"}}
	if version == 4 {
		actOptions.Timeout, actOptions.OnFailure = "1h", &xcron.Notice{URL: "xcron://" + os.Args[2] + "/notified"}
		define("notified", notified, nil)
		app.Use(printOutcome)
	}
	if version == 5 {
		actOptions.GroupConcurrency = 1
	}
	define("act", act, actOptions)
	report := xcron.NewTask{Schedule: fmt.Sprintf("0 %d 29 2 *", version), Timezone: "Asia/Tokyo"}
	define("report", echo, &xcron.JobOptions{Priority: 4, GroupConcurrency: 3, Retention: "1h"}).DefineSchedule(object{"pages": 3}, report)
	switch version {
	case 1:
		define("greet", getVersion[greeting[string]], nil)
		define("legacy", echo, nil).DefineSchedule(nil, xcron.NewTask{Schedule: "0 0 29 2 *"})
	case 2:
		define("greet", getVersion[greeting[[]string]], nil)
		define("added", getVersion[xcron.None], nil)
	case 3:
		end := time.Now().Add(-time.Hour)
		define("ended", echo, nil).DefineSchedule(nil, xcron.NewTask{Schedule: "0 0 29 2 *", EndsAt: &end})
	}
	for calls := json.NewDecoder(os.Stdin); calls.More(); {
		var c call
		if err := calls.Decode(&c); err != nil {
			log.Fatal(err)
		}
		if value, err := execute(context.Background(), c); err != nil {
			printEvent(object{"event": "reply", "error": describeError(err)})
		} else {
			printEvent(object{"event": "reply", "value": value})
		}
	}
}
