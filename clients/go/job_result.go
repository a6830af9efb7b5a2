package xcron

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

type jobResult struct {
	Lease        string       `json:"lease"`
	Status       int          `json:"status"`
	Text         string       `json:"text,omitempty"`
	RetryAfterMs int64        `json:"retry_after_ms,omitempty"`
	TookMs       int64        `json:"took_ms"`
	Output       string       `json:"output,omitempty"`
	Deferred     bool         `json:"deferred,omitempty"`
	Interrupted  bool         `json:"interrupted,omitempty"`
	Error        *errorReport `json:"error,omitempty"`
}

// encodedResult has the result of a handler, or the reason why it cannot be stored. Both are empty if there is no result.
type encodedResult struct {
	json    []byte
	problem string
}

// encodeResult returns no error, because a retry would repeat the effects of the job.
func encodeResult(result any) encodedResult {
	const prefix = "the result was not stored: " // A node reports a success whose text starts with this as result_error.
	text, err := encodeJSON(result)
	if err != nil {
		return encodedResult{problem: truncate(prefix+"it is not JSON: "+err.Error(), textMax)}
	} else if len(text) > resultBytesMax {
		return encodedResult{problem: fmt.Sprintf("%sit has more than %d bytes", prefix, resultBytesMax)}
	}
	return encodedResult{json: text}
}

// responseError converts a failed response that a handler has returned. It may come from another service, so its status is not
// passed on: a 410 would pause the schedule.
func responseError(response *http.Response) error {
	status := response.StatusCode
	err := fmt.Errorf("the handler returned a response with status %d", status)
	if status < 500 && status != 408 && status != 425 && status != 429 {
		return NonRetryable(err)
	} else if seconds, invalid := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); invalid == nil {
		return RetryAfter(min(time.Duration(seconds)*time.Second, 24*time.Hour), err)
	}
	return err
}

type errorReport struct {
	Type  string `json:"type"`
	Stack string `json:"stack,omitempty"`
}

// errorResult also returns the error for OnError. That is a substitute if a method of err panics, as on a nil pointer.
func errorResult(err error) (jobResult, error) {
	result := jobResult{Status: http.StatusInternalServerError}
	panicked := catchPanic(func() error {
		if explicit, ok := errors.AsType[*resultError](err); ok {
			result = explicit.result
		}
		if errors.Is(err, ErrGiveUp) && result.Status != http.StatusUnprocessableEntity {
			result = jobResult{Status: http.StatusUnprocessableEntity}
		}
		result.Text, result.Error = truncate(err.Error(), textMax), cmp.Or(result.Error, describeError(err))
		return nil
	})
	if panicked != nil {
		return errorResult(&resultError{fmt.Errorf("the handler returned a %T, and a method of that error panicked: %w", err, panicked), result})
	}
	return result, err
}

// genericErrorType matches the types that only carry a message or wrap another error.
var genericErrorType = regexp.MustCompile(`^\*(errors|fmt)\.|\.resultError$`)

// describeError returns the first specific type among err and its causes. They also serve as the stack, unless err is a panic.
func describeError(err error) *errorReport {
	if panicked, ok := errors.AsType[*PanicError](err); ok {
		return &errorReport{"panic", truncate(string(panicked.Stack), stackMax)}
	}
	var errorType string
	var causes []string
	for ; err != nil && len(causes) < causesMax; err = errors.Unwrap(err) {
		if name := fmt.Sprintf("%T", err); errorType == "" && !genericErrorType.MatchString(name) {
			errorType = strings.TrimPrefix(name, "*")
		}
		causes = append(causes, truncate(fmt.Sprintf("%T: %+v", err, err), textMax))
	}
	return &errorReport{cmp.Or(errorType, "error"), truncate(strings.Join(causes, "\nCaused by: "), stackMax)}
}

// truncate marks the cut, so that the node also redacts a secret that was cut there.
func truncate(text string, bytesMax int) string {
	const mark = "[truncated]"
	if len(text) <= bytesMax {
		return text
	}
	return strings.ToValidUTF8(text[:bytesMax-len(mark)], "") + mark
}
