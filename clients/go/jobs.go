package xcron

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"
)

const resultBytesMax = 16 << 10

// taskName matches APP:JOB.
var taskName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,58}[a-z0-9])?:[A-Za-z0-9][\w.-]{0,63}$`)

// noRunsLeft tells a schedule that has ended from a wrong one, which has the same error code.
var noRunsLeft = regexp.MustCompile(`never fires with this ends_at|no due time in the future|has already run`)

// App is a group of jobs that share workers. Once its jobs are defined, it is safe for concurrent use.
type App struct {
	client    *Client
	name      string
	executors map[string]func(Run, envelope) ([]byte, error) // By job name. Nil for a job without a handler.
	schedules map[string]NewTask                             // By task key.
	mutex     sync.Mutex
	lastCalls map[string]chan struct{} // By task key. The channel closes when the call has ended.
}

// NewApp returns an app without jobs. Its name has up to 60 lowercase letters, digits and hyphens.
func NewApp(client *Client, name string) *App {
	return &App{
		client: client, name: name, executors: map[string]func(Run, envelope) ([]byte, error){},
		schedules: map[string]NewTask{}, lastCalls: map[string]chan struct{}{},
	}
}

// None is the payload or result of a job that has none.
type None = struct{}

// Job is one attempt with its decoded payload.
type Job[T any] struct {
	Run
	Data T
}

// JobOptions are the task fields for every run of a job. Durations are strings such as "30s" or "3d", as in NewTask.
type JobOptions struct {
	Retry       *Retry   `json:"retry,omitempty"`
	Timeout     string   `json:"timeout,omitempty"`
	Deadline    string   `json:"deadline,omitempty"`
	Delivery    string   `json:"delivery,omitempty"`
	GiveUpAfter string   `json:"give_up_after,omitempty"`
	Limit       string   `json:"limit,omitempty"`
	Tags        []string `json:"tags,omitempty"`
	OnFailure   *Notice  `json:"on_failure,omitempty"`
	OnSuccess   *Notice  `json:"on_success,omitempty"`
}

// JobType enqueues jobs with the payload T and the result R.
type JobType[T, R any] struct {
	app     *App
	name    string
	options JobOptions
}

// Define adds a job to the app. options may be nil, and so may handler if another program runs the job. If T has a method
// Validate() error, it checks the payload in Enqueue and before each attempt. Define panics on an invalid or duplicate name.
func Define[T any](app *App, name string, handler func(context.Context, *Job[T]) error, options *JobOptions) *JobType[T, None] {
	if handler == nil {
		return DefineWithResult[T, None](app, name, nil, options)
	}
	return DefineWithResult(app, name, func(ctx context.Context, job *Job[T]) (None, error) { return None{}, handler(ctx, job) }, options)
}

// DefineWithResult is like Define, for a handler whose result is stored. A result can be 16 KiB of JSON.
func DefineWithResult[T, R any](app *App, name string, handler func(context.Context, *Job[T]) (R, error), options *JobOptions) *JobType[T, R] {
	j := &JobType[T, R]{app, name, orZero(options)}
	if _, isTaken := app.executors[name]; isTaken || !taskName.MatchString(j.taskName()) {
		panic(fmt.Sprintf("xcron: the name %q must be unique and match %v", j.taskName(), taskName))
	}
	app.executors[name] = nil
	if handler == nil {
		return j
	}
	app.executors[name] = func(run Run, body envelope) ([]byte, error) {
		data, err := j.decode(body.Data)
		if err != nil {
			// If the producer accepted the payload, another version of the worker may accept it too.
			rejected := jobResult{Status: http.StatusUnprocessableEntity, Deferred: body.Validated, Error: &errorReport{Type: "PayloadRejectedError"}}
			return nil, &resultError{err, rejected}
		}
		result, err := handler(run.Context(), &Job[T]{run, data})
		if _, isNone := any(result).(None); err != nil || isNone {
			return nil, err
		}
		// A retry would only repeat the effects of the job.
		output, err := encodeJSON(&result)
		if err != nil {
			return nil, NonRetryable(fmt.Errorf("the job %s ran, but its result is not JSON: %w", name, err))
		} else if len(output) > resultBytesMax {
			return nil, NonRetryable(fmt.Errorf("the job %s ran, but its result exceeds %d bytes", name, resultBytesMax))
		}
		return output, nil
	}
	return j
}

func orZero[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}

func (j *JobType[T, R]) taskName() string { return j.app.name + ":" + j.name }

// envelope is the callback body of a job.
type envelope struct {
	Job       string          `json:"job"`
	Data      json.RawMessage `json:"data,omitempty"`
	Validated bool            `json:"validated,omitempty"`
}

func (j *JobType[T, R]) encode(data T) (body envelope, err error) {
	body.Job = j.name
	switch any(&data).(type) {
	case *None:
		return body, nil
	case *any, *map[string]any, *json.RawMessage: // These types validate nothing.
	default:
		body.Validated = true
	}
	if body.Data, err = encodeJSON(&data); err == nil {
		_, err = j.decode(body.Data) // Validate the payload as a worker will see it.
	}
	return body, err
}

func (j *JobType[T, R]) decode(text json.RawMessage) (data T, err error) {
	if _, isNone := any(data).(None); !isNone && text != nil {
		err = json.Unmarshal(text, &data)
	}
	for _, receiver := range []any{&data, data} { // T may be a pointer itself.
		if validator, ok := receiver.(interface{ Validate() error }); ok && err == nil {
			err = validator.Validate()
			break
		}
	}
	if err != nil {
		err = fmt.Errorf("the payload of the job %s is invalid: %w", j.name, err)
	}
	return data, err
}

// EnqueueOptions say when a job runs. Set at most one of At, Delay and Cron.
type EnqueueOptions struct {
	Key      string        `json:"key,omitempty"`      // A later call with this key replaces the pending run.
	At       time.Time     `json:"-"`                  // The due time.
	IfPast   string        `json:"if_past,omitempty"`  // "skip" skips the job if At is over a minute old.
	Delay    time.Duration `json:"-"`                  // With Key, this is a debounce: each call restarts the delay.
	MaxWait  time.Duration `json:"-"`                  // A debounced job is due at most this long after the first call.
	Cron     string        `json:"cron,omitempty"`     // Repeats the job until Key is cancelled.
	Timezone string        `json:"timezone,omitempty"` // The time zone of Cron.
}

// Enqueue stores a job. With nil options, it runs as soon as a worker has a free slot.
func (j *JobType[T, R]) Enqueue(ctx context.Context, data T, options *EnqueueOptions) (_ *EnqueuedJob[R], err error) {
	timing := orZero(options)
	item := struct {
		envelope
		EnqueueOptions
		App       string     `json:"app"`
		At        string     `json:"at,omitempty"`
		Delay     string     `json:"delay,omitempty"`
		MaxWait   string     `json:"max_wait,omitempty"`
		Options   JobOptions `json:"options"`
		RequestID string     `json:"request_id"`
	}{EnqueueOptions: timing, App: j.app.name, Delay: formatDelay(timing.Delay), MaxWait: formatDelay(timing.MaxWait), Options: j.options}
	if !timing.At.IsZero() {
		item.At = At(timing.At)
	}
	if item.envelope, err = j.encode(data); err != nil {
		return nil, err
	}
	if item.RequestID, err = randomID(); err != nil {
		return nil, err
	}
	var resp struct {
		Items [1]struct {
			ID     string
			Run    int
			NextAt *time.Time `json:"next_at"`
			Error  *Error
		}
	}
	err = j.inOrder(ctx, timing.Key, func(ctx context.Context) error {
		return j.app.client.Call(ctx, "POST", "/jobs", map[string]any{"jobs": []any{item}}, &resp, true)
	})
	receipt := resp.Items[0]
	if err != nil {
		return nil, err
	} else if receipt.Error != nil {
		return nil, receipt.Error
	}
	return &EnqueuedJob[R]{receipt.ID, receipt.NextAt, j.app.client, receipt.Run}, nil
}

func formatDelay(delay time.Duration) string {
	if delay == 0 {
		return ""
	}
	return fmt.Sprintf("%dms", longest(delay, 0).Milliseconds())
}

// Cancel cancels the job with this key. It returns false if there is none, or if it has finished.
func (j *JobType[T, R]) Cancel(ctx context.Context, key string) (isCancelled bool, err error) {
	err = j.inOrder(ctx, key, func(ctx context.Context) error {
		task, err := j.app.client.Get(ctx, "key:"+j.taskName()+":"+key)
		if err == nil && task.FinishedAt == nil {
			task, err = j.app.client.Cancel(ctx, "key:"+task.Key)
			isCancelled = task.State == "cancelled"
		}
		return err
	})
	if IsCode(err, "task_not_found") {
		return false, nil
	}
	return isCancelled, err
}

// inOrder makes the calls of a key one at a time, so that the retry of a call cannot overwrite a later one.
func (j *JobType[T, R]) inOrder(ctx context.Context, key string, call func(context.Context) error) error {
	if key == "" {
		return call(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, orDefault(j.app.client.Timeout, callTimeout))
	defer cancel()
	app, key, done := j.app, j.taskName()+":"+key, make(chan struct{})
	app.mutex.Lock()
	previous := app.lastCalls[key]
	app.lastCalls[key] = done
	app.mutex.Unlock()
	release := func() {
		app.mutex.Lock()
		defer app.mutex.Unlock()
		if close(done); app.lastCalls[key] == done {
			delete(app.lastCalls, key)
		}
	}
	if previous != nil {
		select {
		case <-previous:
		case <-ctx.Done():
			go func() { <-previous; release() }()
			return ctx.Err()
		}
	}
	defer release()
	return call(ctx)
}

// EnqueuedJob is a job that has been written to disk.
type EnqueuedJob[R any] struct {
	ID     string     // The ID of the task, for the methods of Client.
	NextAt *time.Time // The due time. Nil if the job has started, has finished or is paused.
	client *Client
	run    int
}

// Result waits for the result of the job, or of a later call with its key that replaced it. If the job does not succeed, the
// error is a *JobFailedError. If ctx ends first, the job continues.
func (e *EnqueuedJob[R]) Result(ctx context.Context) (result R, err error) {
	var last Execution
	for run := e.run; ; {
		var task Task
		err = e.client.Call(ctx, "GET", taskPath(e.ID)+"?wait=2s", nil, &task, true)
		for ; err == nil && run <= task.RunCount; run++ {
			last = Execution{}
			err = e.client.Call(ctx, "GET", fmt.Sprintf("%s/executions/%d", taskPath(e.ID), run), nil, &last, true)
			if IsCode(err, "execution_not_found") { // The run is no longer retained.
				err = nil
			} else if last.EndedAt == nil || last.State == "succeeded" {
				break
			}
		}
		switch _, isNone := any(result).(None); {
		case last.State == "succeeded":
			if last.Result != nil && !isNone {
				err = json.Unmarshal(last.Result, &result)
			}
			return result, err
		case ctx.Err() != nil:
			return result, ctx.Err()
		case err != nil:
			return result, err
		case task.FinishedAt != nil && run > task.RunCount:
			return result, newJobFailedError(task, last)
		}
	}
}

// JobFailedError means that a job failed permanently, was cancelled or was skipped.
type JobFailedError struct {
	TaskID      string
	State       string  // A final state of a run, such as "failed", "cancelled" or "skipped".
	LastAttempt Attempt // It describes the handler's error. Zero if the job never started.
}

func newJobFailedError(task Task, last Execution) error {
	failed := &JobFailedError{TaskID: task.ID, State: orDefault(last.State, "skipped")}
	if task.State == "cancelled" {
		failed.State = task.State
	}
	if count := len(last.Attempts); count > 0 {
		failed.LastAttempt = last.Attempts[count-1]
	}
	return failed
}

func (e *JobFailedError) Error() string {
	reason := orDefault(e.LastAttempt.Excerpt, e.LastAttempt.Error)
	return strings.TrimSuffix(fmt.Sprintf("the job %s ended in the state %s: %s", e.TaskID, e.State, reason), ": ")
}

// DefineSchedule makes the job recur with this payload, once Work or Sync has registered it. Set Schedule and any other
// scheduling fields of task. Its Key, Name and Callback are ignored. DefineSchedule panics if the payload is invalid.
func (j *JobType[T, R]) DefineSchedule(data T, task NewTask) {
	body, err := j.encode(data)
	if err != nil {
		panic(err)
	}
	var merged NewTask
	for _, fields := range []any{j.options, task} {
		if text, err := json.Marshal(fields); err != nil || json.Unmarshal(text, &merged) != nil {
			panic(fmt.Sprintf("xcron: the schedule of the job %s is not JSON: %v", j.name, err))
		}
	}
	merged.Key, merged.Name, merged.Tags = j.taskName(), j.taskName(), append([]string{"app:" + j.app.name}, merged.Tags...)
	merged.Callback = Callback{URL: "xcron://" + j.app.name + "/" + j.name, Body: body}
	j.app.schedules[merged.Key] = merged
}

// SyncOptions configures App.Sync.
type SyncOptions struct {
	Prune bool // Also cancels the app's schedules that are no longer defined, in the client's namespace.
}

// Sync registers the schedules. It returns "created", "changed", "unchanged" or "pruned" for each task key. options may be nil.
func (a *App) Sync(ctx context.Context, options *SyncOptions) (results map[string]string, err error) {
	results = map[string]string{}
	for key, task := range a.schedules {
		if results[key], err = a.register(ctx, task); err != nil {
			return nil, err
		}
	}
	if !orZero(options).Prune {
		return results, nil
	}
	return results, a.client.List(ctx, Filter{Tag: "app:" + a.name}, func(task Task) (err error) {
		// A client without a namespace lists the tasks of all namespaces.
		isOwn := task.Namespace == a.client.Namespace && strings.HasPrefix(task.Key, a.name+":") && taskName.MatchString(task.Key)
		if isOwn && results[task.Key] == "" && task.FinishedAt == nil {
			if _, err = a.client.Cancel(ctx, task.ID); err == nil {
				results[task.Key] = "pruned"
			}
		}
		return err
	})
}

func (a *App) register(ctx context.Context, task NewTask) (string, error) {
	_, result, err := a.client.Put(ctx, task.Key, task)
	if err != nil {
		return "", fmt.Errorf("the schedule of the job %s is not registered: %w", task.Key, err)
	} else if result == "changed" {
		log.Printf("xcron: changed the schedule of the job %s, which is now %q", task.Key, task.Schedule)
	}
	return result, nil
}

// WorkOptions configures App.Work. Worker explains the fields that they share.
type WorkOptions struct {
	Concurrency int
	OnError     func(err error, run *Run)
	StopTimeout time.Duration
	SkipSync    bool // Does not register the schedules, which a token of the role "receiver" may not do.
}

// Work registers the schedules, and runs the jobs until ctx is done, like Client.Work. options may be nil. A schedule that has
// ended or exceeds the quota is only reported to OnError, because it is the worker that frees the quota.
func (a *App) Work(ctx context.Context, options *WorkOptions) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	given := orZero(options)
	worker := Worker{Name: a.name, Concurrency: given.Concurrency, OnError: given.OnError, StopTimeout: given.StopTimeout}
	for _, task := range a.schedules {
		if given.SkipSync {
			break
		}
		switch _, err := a.register(ctx, task); {
		case ctx.Err() != nil:
			return nil
		case IsCode(err, "quota_exceeded"):
			worker.reportError(err, nil)
			go a.registerLater(ctx, task, worker)
		case IsCode(err, "instant_past"), IsCode(err, "schedule_refused") && noRunsLeft.MatchString(err.Error()):
			worker.reportError(err, nil)
		case err != nil:
			return err
		}
	}
	declared := []string{}
	for name, execute := range a.executors {
		if execute != nil {
			declared = append(declared, name)
		}
	}
	return a.client.work(ctx, worker, declared, a.execute)
}

// registerLater retries a schedule until the quota has room.
func (a *App) registerLater(ctx context.Context, task NewTask, worker Worker) {
	for delay := time.Second; ctx.Err() == nil; delay = shortest(2*delay, time.Minute) {
		sleep(ctx, delay)
		if _, err := a.register(ctx, task); err == nil {
			return
		} else if ctx.Err() == nil && !IsCode(err, "quota_exceeded") {
			worker.reportError(err, nil)
		}
	}
}

func (a *App) execute(run Run) ([]byte, error) {
	var body envelope
	if json.Unmarshal(run.Body, &body) != nil || body.Job == "" {
		return nil, NonRetryable(errors.New(`the body of a job must be {"job": NAME, "data": PAYLOAD}`))
	}
	if execute := a.executors[body.Job]; execute != nil {
		return execute(run, body)
	}
	// The error is retryable, because a newer version of the app may know the job.
	return nil, fmt.Errorf("the app %s has no job with the name %q", a.name, body.Job)
}
