package xcron

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	batchJobsMax  = 125
	batchBytesMax = 512 << 10  // Half of what nginx accepts by default. A larger job is sent alone.
	jobBytesMax   = 1000 << 10 // A job with its options. nginx rejects a request of over 1 MiB by default.
)

// EnqueueItem has the arguments of one call of Enqueue.
type EnqueueItem[T any] struct {
	Data    T
	Options EnqueueOptions
}

// EnqueueResult has what Enqueue would return. Exactly one field is set.
type EnqueueResult[R any] struct {
	Job *EnqueuedJob[R]
	Err error
}

type batchEntry[R any] struct {
	*EnqueueResult[R]
	options    EnqueueOptions
	content    json.RawMessage
	isFinished bool
}

type jobReceipt struct {
	ID        string
	Run       int
	NextAt    *time.Time `json:"next_at"`
	Duplicate bool
	Version   *int
	Warnings  []string
	Error     *Error
}

// EnqueueMany stores any number of jobs, and returns their results in the same order. The client's Timeout applies to each
// request. Once a request has failed, the remaining jobs get an error for which WasSent is false.
func (j *JobType[T, R]) EnqueueMany(ctx context.Context, items []EnqueueItem[T]) []EnqueueResult[R] {
	results := make([]EnqueueResult[R], len(items))
	var batch []*batchEntry[R]
	var keys []string
	var batchBytes int
	var failure error
	calledAt, writes := time.Now(), lastWrites{}
	flush := func() {
		if failure == nil {
			failure = j.inOrder(ctx, keys, writes, func() error { return j.sendBatch(ctx, batch, calledAt, writes) })
		}
		for _, entry := range batch {
			if entry.Job == nil && entry.Err == nil {
				entry.Err = notSent(failure)
			}
		}
		batch, keys, batchBytes = nil, nil, 0
	}
	for at, item := range items {
		content, err := j.encodeItem(item.Data, item.Options)
		if err != nil {
			results[at].Err = err
			continue
		}
		if results[at].Job = j.record(content, item.Options); results[at].Job != nil {
			continue
		}
		if len(batch) == batchJobsMax || batchBytes+len(content) > batchBytesMax {
			flush()
		}
		batch = append(batch, &batchEntry[R]{EnqueueResult: &results[at], options: item.Options, content: content})
		keys = append(keys, item.Options.orderKey())
		batchBytes += len(content)
	}
	flush()
	return results
}

// sendBatch sets the result of each entry that it sends. If it gives up, it returns the error that stopped it.
func (j *JobType[T, R]) sendBatch(ctx context.Context, batch []*batchEntry[R], calledAt time.Time, writes lastWrites) error {
	var deadline time.Time
	var backoff time.Duration // Zero unless the last request left jobs to retry.
	for countMax := batchJobsMax; ; {
		j.merge(batch, calledAt, writes)
		sent := selectNext(batch, countMax)
		if len(sent) == 0 {
			return nil
		}
		if backoff == 0 {
			deadline = time.Now().Add(cmp.Or(j.app.client.Timeout, callTimeout))
		}
		temporary, err := j.sendRequest(ctx, sent, writes)
		isInvalid := hasStatus(err, 400, 413)
		if isInvalid && len(sent) > 1 { // One job can cause this, for example by its nesting depth.
			countMax = len(sent) / 2
			continue
		}
		if countMax < batchJobsMax {
			countMax *= 2
		}
		if err != nil {
			for _, entry := range sent {
				entry.failTemporarily(err)
				entry.isFinished = true
			}
			if !isInvalid {
				return err
			}
		}
		if temporary == nil {
			backoff = 0
			continue
		}
		if backoff = nextBackoff(cmp.Or(backoff, 100*time.Millisecond)); time.Until(deadline) <= backoff {
			return temporary
		}
		if sleep(ctx, backoff); ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// merge finishes the next jobs of each key as duplicates, while they have the options of its last write.
func (j *JobType[T, R]) merge(batch []*batchEntry[R], calledAt time.Time, writes lastWrites) {
	isBlocked := map[string]bool{}
	for _, entry := range batch {
		key := entry.options.orderKey()
		if entry.isFinished || isBlocked[key] {
			continue
		}
		if last := writes[key]; last.receipt != nil && last.options == entry.options && calledAt.Before(last.sentAt) {
			entry.succeed(j.app.client, *last.receipt)
			entry.Job.Duplicate = true
		} else {
			isBlocked[key] = true
		}
	}
}

// selectNext returns one unfinished job per key. In a retried request, a job that had changed nothing could undo the next one.
// Droppable jobs with different options can follow each other.
func selectNext[R any](batch []*batchEntry[R], countMax int) (next []*batchEntry[R]) {
	lastByKey := map[string]*EnqueueOptions{} // Nil once a job of the key has to wait.
	for _, entry := range batch {
		if entry.isFinished || len(next) == countMax {
			continue
		}
		key := entry.options.orderKey()
		last, hasKey := lastByKey[key]
		if key != "" && hasKey && !(last != nil && last.isDroppable() && entry.options.isDroppable() && *last != entry.options) {
			lastByKey[key] = nil
			continue
		}
		next, lastByKey[key] = append(next, entry), &entry.options
	}
	return next
}

// sendRequest returns the error of a job that must be sent again, if any, and the error of the whole request.
func (j *JobType[T, R]) sendRequest(ctx context.Context, entries []*batchEntry[R], writes lastWrites) (temporary, err error) {
	jobs, sentAt := make([]json.RawMessage, len(entries)), time.Now()
	for at, entry := range entries {
		jobs[at] = entry.content
		writes[entry.options.orderKey()] = lastWrite{sentAt: sentAt}
	}
	var resp struct{ Items []jobReceipt }
	req := request{method: "POST", path: "/jobs", body: map[string]any{"jobs": jobs}, header: http.Header{}, repeatable: true}
	// A node remembers a generated id for ten minutes, and the retries of a job can take twice the timeout.
	if j.app.client.Timeout <= 4*time.Minute {
		req.header.Set("Xcron-Generated-Ids", "true")
	}
	// The program that has the handler also has the definition.
	if !j.isRemote {
		req.header.Set("Xcron-Jobs-Defined", "true")
	}
	if _, err := j.app.client.send(ctx, req, &resp); err != nil {
		return nil, err
	}
	if len(resp.Items) != len(entries) {
		return nil, &Error{Code: "not_reached", Detail: fmt.Sprintf("the response has %d results for %d jobs", len(resp.Items), len(entries))}
	}
	for at, receipt := range resp.Items {
		switch entry := entries[at]; {
		case receipt.Error == nil:
			entry.succeed(j.app.client, receipt)
			logWarnings(j.taskName()+":"+entry.options.Key, receipt.Warnings)
			if entry.options.firstPayloadWins() {
				writes[entry.options.orderKey()] = lastWrite{sentAt, entry.options, &resp.Items[at]}
			}
		case receipt.Error.Status == 503 || receipt.Error.Status == 504:
			entry.failTemporarily(receipt.Error)
			temporary = receipt.Error
		default:
			entry.Err, entry.isFinished = receipt.Error, true
		}
	}
	return temporary, nil
}

func (e *batchEntry[R]) succeed(client *Client, receipt jobReceipt) {
	e.Job, e.Err, e.isFinished = &EnqueuedJob[R]{receipt.ID, receipt.NextAt, receipt.Duplicate, client, receipt.Run, receipt.Version, nil}, nil, true
}

func (e *batchEntry[R]) failTemporarily(err error) {
	// That this copy was not executed says nothing about an earlier one.
	if !IsCode(e.Err, "outcome_unknown") {
		e.Err = err
	}
}

// notSent keeps the code of a rejection such as "unauthorized". A code such as "outcome_unknown" would be untrue.
func notSent(cause error) error {
	apiErr, ok := errors.AsType[*Error](cause)
	if !ok {
		return cause
	}
	detail := "the job was not sent, because an earlier request failed: " + apiErr.Detail
	if apiErr.Status == 0 || apiErr.Status >= 500 {
		return &Error{Code: "not_reached", Detail: detail, cause: apiErr.cause, notSent: true}
	}
	return &Error{Code: apiErr.Code, Status: apiErr.Status, Detail: detail, notSent: true}
}
