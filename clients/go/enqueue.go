package xcron

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// EnqueueOptions say whether and when a job runs. Set at most one of At, Delay and Cron.
type EnqueueOptions struct {
	Key      string        `json:"key,omitempty"`      // A later call with this key replaces the pending run.
	At       time.Time     `json:"-"`                  // The due time.
	IfPast   string        `json:"if_past,omitempty"`  // "skip" skips the job if At is over a minute old.
	Delay    time.Duration `json:"-"`                  // With Key, this is a debounce: each call restarts the delay.
	MaxWait  time.Duration `json:"-"`                  // A debounced job is due at most this long after the first call.
	Cron     string        `json:"cron,omitempty"`     // Repeats the job until Key is cancelled.
	Timezone string        `json:"timezone,omitempty"` // The time zone of Cron.

	IfExists       string `json:"if_exists,omitempty"`       // With "keep", the call changes nothing while the job of Key is unfinished.
	IdempotencyKey string `json:"idempotency_key,omitempty"` // Creates one job per value for 24 hours, with the first payload.
	Priority       int    `json:"-"`                         // 1 to 5, most urgent first. It overrides JobOptions.Priority.
	Retry          *Retry `json:"-"`                         // It replaces JobOptions.Retry.
	Group          string `json:"group,omitempty"`           // Groups, such as customers, share the slots of the workers fairly.

	GroupConcurrency int `json:"-"` // It overrides JobOptions.GroupConcurrency.
}

// Enqueue stores a job. With nil options, it runs as soon as a worker has a free slot.
//
// It refuses a payload that would arrive changed, with these exceptions. Unexported fields beside exported ones, and
// fields tagged `json:"-"`, are not sent. A type with UnmarshalJSON or UnmarshalText decides what it keeps. With
// omitempty, an empty slice or map arrives as nil. A value in an any arrives in its JSON form, but an integer that a
// float64 would round is refused.
func (j *JobType[T, R]) Enqueue(ctx context.Context, data T, options *EnqueueOptions) (*EnqueuedJob[R], error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(j.app.client.Timeout, callTimeout))
	defer cancel()
	result := j.EnqueueMany(ctx, []EnqueueItem[T]{{data, orZero(options)}})[0]
	return result.Job, result.Err
}

// encodeItem validates the payload of a call, and converts the call to an item of POST /v1/jobs.
func (j *JobType[T, R]) encodeItem(data T, options EnqueueOptions) (content []byte, err error) {
	if options.IfExists == "keep" && (options.Key == "" || options.MaxWait != 0) {
		detail := `IfExists "keep" needs a Key, and cannot be combined with the MaxWait of a debounce`
		return nil, &Error{Code: "validation_failed", Status: 400, Detail: detail, notSent: true}
	}
	item := struct {
		envelope
		EnqueueOptions
		App       string     `json:"app"`
		At        string     `json:"at,omitempty"`
		Delay     string     `json:"delay,omitempty"`
		MaxWait   string     `json:"max_wait,omitempty"`
		Options   JobOptions `json:"options"`
		RequestID string     `json:"request_id"`
	}{EnqueueOptions: options, App: j.app.name, Delay: formatDelay(options.Delay), MaxWait: formatDelay(options.MaxWait), Options: j.options}
	item.Options.Priority = cmp.Or(options.Priority, j.options.Priority)
	item.Options.GroupConcurrency = cmp.Or(options.GroupConcurrency, j.options.GroupConcurrency)
	item.Options.Retry = cmp.Or(options.Retry, j.options.Retry)
	if !options.At.IsZero() {
		item.At = At(options.At)
	}
	if item.envelope, err = j.encode(data); err != nil {
		return nil, err
	}
	item.RequestID = randomID()
	if content, err = encodeJSON(item); len(content) > jobBytesMax {
		detail := fmt.Sprintf("the job %s exceeds %d bytes", j.name, jobBytesMax)
		return nil, &Error{Code: "body_too_large", Status: 413, Detail: detail, notSent: true}
	}
	return content, err
}

func formatDelay(delay time.Duration) string {
	if delay == 0 {
		return ""
	}
	return fmt.Sprintf("%dms", max(delay, 0).Milliseconds())
}

// Cancel cancels the job with this key. It returns false if there is none, or if it has finished.
func (j *JobType[T, R]) Cancel(ctx context.Context, key string) (isCancelled bool, err error) {
	if j.app.listRecorded() != nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(j.app.client.Timeout, callTimeout))
	defer cancel()
	err = j.inOrder(ctx, []string{key}, nil, func() error {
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
