package xcron

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	awaitedJobsMax = 2000 // The maximum of POST /v1/jobs/results.
	// How many long polls there may be in addition to those that the number of jobs requires.
	spareResultPolls = 2
	// A larger poll waits longer, so that it is repeated less often. The largest waits 10 s, which proxies allow.
	resultWaitPerJob = 5 * time.Millisecond
	resultWaitMin    = 2 * time.Second
	// While all long polls are in use, new jobs share one poll with this wait.
	shortResultWait  = 50 * time.Millisecond
	resultRetryDelay = time.Second
)

// endedJob is an item of the response, or the error of the request.
type endedJob struct {
	Index       int
	Outcome     string
	Result      json.RawMessage
	ResultError string `json:"result_error"`
	Task        Task
	Execution   Execution
	State       string // How the job ended, if no run shows it.
	err         error
}

type awaitedJob struct {
	ID    string `json:"id"`
	Run   int    `json:"run"`
	ended chan *endedJob
	// The mutex of the waiter guards these fields.
	isDone bool
	leave  func() // Removes the job from its poll.
}

// jobWaiter waits for any number of jobs over a few connections. It has no goroutine while no job is awaited.
type jobWaiter struct {
	client                  *Client
	mutex                   sync.Mutex
	queued                  []*awaitedJob
	jobCount, longPollCount int
	hasShortPoll            bool
}

func (c *Client) waitForJob(ctx context.Context, id string, run int) *endedJob {
	w := c.waiter.Load()
	for ; w == nil || w.client != c; w = c.waiter.Load() { // A copy of a client may have another URL or token.
		c.waiter.CompareAndSwap(w, &jobWaiter{client: c})
	}
	job := &awaitedJob{ID: id, Run: run, ended: make(chan *endedJob, 1), leave: func() {}}
	w.mutex.Lock()
	w.jobCount++
	w.queued = append(w.queued, job)
	w.startPolls()
	w.mutex.Unlock()
	select {
	case ended := <-job.ended:
		return ended
	case <-ctx.Done():
		w.settle(&endedJob{err: ctx.Err()}, job)
		return <-job.ended
	}
}

func (w *jobWaiter) settle(ended *endedJob, jobs ...*awaitedJob) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for _, job := range jobs {
		if !job.isDone {
			job.isDone = true
			w.jobCount--
			job.leave()
			job.ended <- ended
		}
	}
}

// startPolls starts no poll beside a short one, so that the jobs of that poll move to the next long poll.
func (w *jobWaiter) startPolls() {
	for !w.hasShortPoll {
		var jobs []*awaitedJob
		for ; len(w.queued) > 0 && len(jobs) < awaitedJobsMax; w.queued = w.queued[1:] {
			if !w.queued[0].isDone {
				jobs = append(jobs, w.queued[0])
			}
		}
		if len(jobs) == 0 {
			w.queued = nil
			return
		}
		ctx, cancel := context.WithCancel(context.Background())
		remaining := len(jobs)
		for _, job := range jobs {
			job.leave = func() {
				if remaining--; remaining == 0 {
					cancel()
				}
			}
		}
		isLong := (w.longPollCount-spareResultPolls)*awaitedJobsMax < w.jobCount
		if w.hasShortPoll = !isLong; isLong {
			w.longPollCount++
		}
		go func() {
			defer cancel()
			w.poll(ctx, jobs, isLong)
			w.mutex.Lock()
			defer w.mutex.Unlock()
			if isLong {
				w.longPollCount--
			} else {
				w.hasShortPoll = false
			}
			w.queued = append(w.queued, jobs...)
			w.startPolls()
		}()
	}
}

func (w *jobWaiter) poll(ctx context.Context, jobs []*awaitedJob, isLong bool) {
	wait := shortResultWait
	if isLong {
		wait = max(time.Duration(len(jobs))*resultWaitPerJob, resultWaitMin)
	}
	var resp struct {
		Items        []*endedJob
		RetryAfterMs int64 `json:"retry_after_ms"`
	}
	path := fmt.Sprintf("/jobs/results?wait=%dms", wait.Milliseconds())
	req := request{method: "POST", path: path, body: map[string]any{"jobs": jobs}, repeatable: true, wait: wait}
	if _, err := w.client.send(ctx, req, &resp); hasStatus(err, retryableStatuses...) {
		sleep(ctx, resultRetryDelay)
	} else if err != nil {
		w.settle(&endedJob{err: err}, jobs...)
	}
	for _, item := range resp.Items {
		if item != nil && item.Index >= 0 && item.Index < len(jobs) {
			w.settle(item, jobs[item.Index])
		}
	}
	sleep(ctx, time.Duration(resp.RetryAfterMs)*time.Millisecond)
}

var retryableStatuses = []int{0, 429, 502, 503, 504}

func hasStatus(err error, statuses ...int) bool {
	apiErr, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(statuses, apiErr.Status)
}
