package xcron

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
)

const resultBytesMax, payloadBytesMax = 16 << 10, 768 << 10

// taskName matches APP:JOB.
var taskName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,58}[a-z0-9])?:[A-Za-z0-9][\w.-]{0,63}$`)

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
	Priority    int      `json:"priority,omitempty"` // 1 to 5, most urgent first. The default is 3.
	Tags        []string `json:"tags,omitempty"`
	OnFailure   *Notice  `json:"on_failure,omitempty"`
	OnSuccess   *Notice  `json:"on_success,omitempty"`
	Retention   string   `json:"retention,omitempty"` // Deletes a job this long after it has succeeded or was cancelled.
	// How many jobs of one type and group may run at a time, across all workers: 1 to 1000. Zero sets no limit.
	GroupConcurrency int `json:"group_concurrency,omitempty"`
}

// JobType enqueues jobs with the payload T and the result R.
type JobType[T, R any] struct {
	app      *App
	name     string
	options  JobOptions
	isRemote bool // The app has no handler for the job.
}

// Define adds a job to the app. options may be nil, and so may handler if another program runs the job. If T has a method
// Validate() error, it checks the payload in Enqueue and before each attempt. Define panics on a wrong name, priority
// or group concurrency.
func Define[T any](app *App, name string, handler func(context.Context, *Job[T]) error, options *JobOptions) *JobType[T, None] {
	if handler == nil {
		return DefineWithResult[T, None](app, name, nil, options)
	}
	return DefineWithResult(app, name, func(ctx context.Context, job *Job[T]) (None, error) { return None{}, handler(ctx, job) }, options)
}

// DefineWithResult is like Define, for a handler whose result is stored. A result can be 16 KiB of JSON.
// With any other, the job still succeeds, and Result returns an error with the code "result_not_stored".
func DefineWithResult[T, R any](app *App, name string, handler func(context.Context, *Job[T]) (R, error), options *JobOptions) *JobType[T, R] {
	j := &JobType[T, R]{app, name, orZero(options), handler == nil}
	if _, isTaken := app.executors[name]; isTaken || !taskName.MatchString(j.taskName()) {
		panic(fmt.Sprintf("xcron: the name %q must be unique and match %v", j.taskName(), taskName))
	}
	if j.options.Priority < 0 || j.options.Priority > 5 {
		panic(fmt.Sprintf("xcron: the priority of the job %q must be from 1 (most urgent) to 5", name))
	}
	if j.options.GroupConcurrency < 0 || j.options.GroupConcurrency > 1000 {
		panic(fmt.Sprintf("xcron: the group concurrency of the job %q must be from 1 to 1000", name))
	}
	app.executors[name] = nil
	if handler == nil {
		return j
	}
	declared := j.options
	declared.Tags, declared.OnFailure, declared.OnSuccess = nil, nil, nil
	if !reflect.ValueOf(declared).IsZero() {
		app.settings[name] = declared
	}
	app.executors[name] = func(run Run, body envelope) (encodedResult, error) {
		data, err := j.decode(body.Data, nil)
		if err != nil {
			// If the producer accepted the payload, another version of the worker may accept it too.
			rejected := jobResult{Status: http.StatusUnprocessableEntity, Deferred: body.Validated, Error: &errorReport{Type: "PayloadRejectedError"}}
			return encodedResult{}, &resultError{err, rejected}
		}
		result, err := handler(run.Context(), &Job[T]{run, data})
		if _, isNone := any(result).(None); err != nil || isNone {
			return encodedResult{}, err
		}
		if response, _ := any(result).(*http.Response); response != nil && response.StatusCode >= 300 {
			return encodedResult{}, responseError(response)
		}
		return encodeResult(&result), nil
	}
	return j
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
	body.Data, err = encodeJSON(&data)
	if size := len(body.Data); size > payloadBytesMax {
		const format = "the payload of the job %s has %d bytes, and the limit is %d; pass a reference instead: docs/jobs.md#large-payloads"
		return body, &Error{Code: "callback_body_too_large", Status: 413, Detail: fmt.Sprintf(format, j.name, size, payloadBytesMax), notSent: true}
	}
	if err == nil {
		// Validate the payload as a worker will see it.
		err = catchPanic(func() error { _, err := j.decode(body.Data, &data); return err })
	}
	return body, err
}

// decode also rejects a payload that differs from sent, unless that is nil.
func (j *JobType[T, R]) decode(text json.RawMessage, sent *T) (data T, err error) {
	if _, isNone := any(data).(None); !isNone && text != nil {
		err = json.Unmarshal(text, &data)
	}
	if err == nil && sent != nil { // Before Validate, which may fill in defaults.
		if change := (payloadCheck{isRemote: j.isRemote}).findChange(reflect.ValueOf(sent), reflect.ValueOf(&data)); change != "" {
			err = fmt.Errorf("Data%s", change)
		}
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
