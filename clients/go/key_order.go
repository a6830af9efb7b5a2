package xcron

import (
	"cmp"
	"context"
	"time"
)

// turn is the place of a call among those of its keys.
type turn struct {
	done   chan struct{} // Closes when the call and all earlier ones have ended.
	writes lastWrites    // Read it only after that.
}

// lastWrite lets calls that began before sentAt share its receipt. A later call may find the job finished.
type lastWrite struct {
	sentAt  time.Time
	options EnqueueOptions
	receipt *jobReceipt // Nil unless the write succeeded, and its first payload wins.
}

// lastWrites has the newest write that a call knows for each key.
type lastWrites map[string]lastWrite

// orderKey orders calls without a key by their idempotency key, so that they can be merged too.
func (o EnqueueOptions) orderKey() string {
	if o.Key == "" && o.IdempotencyKey != "" {
		return "\x00" + o.IdempotencyKey
	}
	return o.Key
}

func (o EnqueueOptions) firstPayloadWins() bool {
	return o.IfExists == "keep" || o.IdempotencyKey != ""
}

// isDroppable says that the call changes no existing job, so it cannot undo another call.
func (o EnqueueOptions) isDroppable() bool { return o.IfExists == "keep" || o.Key == "" }

// inOrder makes the calls of a key one at a time, so that the retry of a call cannot overwrite a later one. Unless writes is nil, it
// receives the writes of the previous calls, and is passed on to the next ones.
func (j *JobType[T, R]) inOrder(ctx context.Context, keys []string, writes lastWrites, call func() error) error {
	app, own, prefix := j.app, &turn{done: make(chan struct{}), writes: lastWrites{}}, j.taskName()+":"
	previous := map[string]*turn{}
	// Taking all turns at once rules out a deadlock between two batches.
	app.mutex.Lock()
	for _, key := range keys {
		if key != "" && app.lastCalls[prefix+key] != own {
			previous[key], app.lastCalls[prefix+key] = app.lastCalls[prefix+key], own
		}
	}
	app.mutex.Unlock()
	release := func() {
		for _, earlier := range previous {
			if earlier != nil {
				<-earlier.done
			}
		}
		app.mutex.Lock()
		defer app.mutex.Unlock()
		close(own.done)
		for key := range previous {
			if app.lastCalls[prefix+key] == own {
				delete(app.lastCalls, prefix+key)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(app.client.Timeout, callTimeout))
	defer cancel()
	for key, earlier := range previous {
		if earlier == nil {
			continue
		}
		select {
		case <-earlier.done:
		case <-ctx.Done():
			go release()
			return ctx.Err()
		}
		if write := earlier.writes[key]; writes != nil && write.sentAt.After(writes[key].sentAt) {
			writes[key] = write
		}
	}
	defer release()
	err := call()
	for key := range previous {
		own.writes[key] = writes[key]
	}
	return err
}
