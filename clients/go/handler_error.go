package xcron

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"time"
)

// ErrGiveUp fails the run without further attempts when a handler returns or wraps it. See also NonRetryable.
var ErrGiveUp = errors.New("given up")

// ErrWorkerStopping is the context.Cause of a handler that its worker's shutdown has cancelled. It matches context.Canceled.
var ErrWorkerStopping = fmt.Errorf("the worker is stopping: %w", context.Canceled)

// NonRetryable wraps a handler's error, so that the run fails without further attempts. The result matches ErrGiveUp.
func NonRetryable(err error) error {
	if err == nil {
		return ErrGiveUp
	}
	return &resultError{err, jobResult{Status: http.StatusUnprocessableEntity}}
}

// RetryAfter wraps a handler's error, so that the next attempt starts after at least the delay. err may be nil.
func RetryAfter(delay time.Duration, err error) error {
	if err == nil {
		err = fmt.Errorf("retry after %v", delay)
	}
	return &resultError{err, jobResult{Status: http.StatusServiceUnavailable, RetryAfterMs: retryAfterMs(delay)}}
}

// Snooze returns an error with which a handler runs again after the delay, without using an attempt.
func Snooze(delay time.Duration) error { return snooze(delay, fmt.Errorf("snoozed for %v", delay)) }

func snooze(delay time.Duration, reason error) error {
	result := jobResult{Status: http.StatusServiceUnavailable, Deferred: true, RetryAfterMs: max(delay, time.Millisecond).Milliseconds()}
	return &resultError{reason, result}
}

func retryAfterMs(delay time.Duration) int64 {
	return max(delay, time.Millisecond).Milliseconds()
}

// resultError is a handler error that determines the status of the attempt.
type resultError struct {
	error
	result jobResult
}

func (e *resultError) Unwrap() error { return e.error }
func (e *resultError) Is(target error) bool {
	return target == ErrGiveUp && e.result.Status == http.StatusUnprocessableEntity
}

// PanicError is the error that Worker.OnError receives when a handler panics.
type PanicError struct {
	Value any
	Stack []byte
}

func (e *PanicError) Error() string {
	text := fmt.Sprintf("a panic with a %T", e.Value)
	catchPanic(func() error { text = fmt.Sprint(e.Value); return nil }) // Sprint recovers only from the first of nested panics.
	return text
}

// catchPanic calls code of the application, and returns its error or a *PanicError.
func catchPanic(call func() error) (err error) {
	hasReturned := false // With GODEBUG=panicnil=1, recover cannot distinguish panic(nil) from a return.
	defer func() {
		if !hasReturned {
			err = &PanicError{recover(), debug.Stack()}
		}
	}()
	err, hasReturned = call(), true
	return err
}
