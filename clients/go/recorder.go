package xcron

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// recordedJob is a job that Enqueue has kept in memory.
type recordedJob struct {
	envelope
	app     *App
	id      string
	options EnqueueOptions
	once    sync.Once
	output  encodedResult
	err     error
	view    rawView // The app's mutex guards it.
}

// Record makes Enqueue keep the app's jobs in memory until stop is called, for tests without a node. Options are recorded, but
// have no effect, and neither has Pause. Cancel, CancelQueued, Counts and List find no job. A job runs once, in RunRecorded or in its Result.
// Result then returns the handler's own error. Get and the payload limit work as usual.
func (a *App) Record() (stop func()) {
	a.setRecorded([]*recordedJob{})
	return func() { a.setRecorded(nil) }
}

// Recorded returns the calls of Enqueue for this job since App.Record, with the payloads as a handler receives them.
func (j *JobType[T, R]) Recorded() (items []EnqueueItem[T]) {
	for _, job := range j.app.listRecorded() {
		if job.Job == j.name {
			data, _ := j.decode(job.Data, nil) // Enqueue has validated it.
			items = append(items, EnqueueItem[T]{data, job.options})
		}
	}
	return items
}

// RunRecorded runs the recorded jobs that have not run, in order and through the middleware, until one returns an error. The jobs
// that they enqueue wait for the next call.
func (a *App) RunRecorded(ctx context.Context) (err error) {
	for _, job := range a.listRecorded() {
		if job.once.Do(func() { err = job.run(ctx) }); err != nil {
			return err
		}
	}
	return nil
}

func (job *recordedJob) run(ctx context.Context) error {
	body, _ := encodeJSON(job.envelope) // Its data is valid JSON.
	now := time.Now()
	job.update(func(view *rawView) { view.State, view.Attempt, view.StartedAt = "running", 1, &now })
	job.output, job.err = job.app.execute(Run{
		ID: job.id + "-1", TaskID: job.id, ScheduledAt: now, PlannedAt: now, NominalAt: now, Attempt: 1,
		Path: "/" + job.Job, Header: http.Header{}, Body: body, ctx: ctx, onProgress: job.setProgress,
	})
	var failure *JobError
	if job.err != nil {
		result, _ := errorResult(job.err)
		failure = &JobError{result.Error.Type, result.Text, result.Error.Stack}
	}
	finishedAt := time.Now()
	job.update(func(view *rawView) {
		if view.State, view.Error, view.FinishedAt = "failed", failure, &finishedAt; failure == nil {
			view.State, view.Progress, view.Result = "succeeded", new(100.0), job.output.json
			view.ResultError = job.output.problem
		}
	})
	return job.err
}

func (job *recordedJob) setProgress(percent int, message string) {
	job.update(func(view *rawView) { view.Progress, view.Message = new(float64(percent)), message })
}

func (job *recordedJob) update(change func(*rawView)) {
	job.app.mutex.Lock()
	defer job.app.mutex.Unlock()
	change(&job.view)
}

// record keeps an item of POST /v1/jobs in memory. It returns nil if the app is not recording.
func (j *JobType[T, R]) record(content []byte, options EnqueueOptions) *EnqueuedJob[R] {
	j.app.mutex.Lock()
	defer j.app.mutex.Unlock()
	if j.app.recorded == nil {
		return nil
	}
	job := &recordedJob{app: j.app, id: fmt.Sprint(len(j.app.recorded) + 1), options: options}
	json.Unmarshal(content, &job.envelope) // encodeItem wrote it.
	job.view = rawView{ID: job.id, Namespace: j.app.client.namespace(), App: j.app.name, Job: j.name, Key: options.Key, Run: 1, ResultRun: 1, State: "queued", CreatedAt: time.Now()}
	j.app.recorded = append(j.app.recorded, job)
	return &EnqueuedJob[R]{ID: job.id, recorded: job}
}

// findRecorded returns nil if the app is not recording, or has no such job.
func (a *App) findRecorded(id string) *recordedJob {
	for _, job := range a.listRecorded() {
		if job.id == id {
			return job
		}
	}
	return nil
}

// listRecorded returns nil if the app is not recording.
func (a *App) listRecorded() []*recordedJob {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	return a.recorded
}

func (a *App) setRecorded(jobs []*recordedJob) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.recorded = jobs
}
