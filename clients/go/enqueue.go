package xcron

import (
	"context"
	"fmt"
	"time"
)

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
