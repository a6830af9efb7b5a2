package xcron

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// HTTPHandler adapts an http.Handler for a worker. The request has the run's context. The response status and Retry-After have
// the same meaning as for an HTTP callback.
func HTTPHandler(handler http.Handler) func(Run) error {
	return func(run Run) error {
		req, err := http.NewRequestWithContext(run.Context(), run.method, "http://xcron"+run.Path, bytes.NewReader(run.Body))
		if err != nil {
			return err
		}
		req.Header, req.RequestURI = run.Header, run.Path
		resp := &responseRecorder{header: http.Header{}}
		handler.ServeHTTP(resp, req)
		if resp.status < 300 {
			return nil
		}
		result := jobResult{Status: resp.status}
		if seconds, err := strconv.ParseUint(resp.header.Get("Retry-After"), 10, 32); err == nil {
			result.RetryAfterMs = retryAfterMs(time.Duration(seconds) * time.Second)
		} else if at, err := http.ParseTime(resp.header.Get("Retry-After")); err == nil {
			result.RetryAfterMs = retryAfterMs(time.Until(at))
		}
		if result.Status > 599 {
			result.Status = http.StatusInternalServerError
		}
		return &resultError{errors.New(strings.TrimSpace(fmt.Sprintf("status %d %s", resp.status, resp.body))), result}
	}
}

// responseRecorder retains the status and the start of the body.
type responseRecorder struct {
	header http.Header
	status int
	body   []byte
}

func (r *responseRecorder) Header() http.Header { return r.header }

func (r *responseRecorder) WriteHeader(status int) {
	if r.status == 0 && status >= 200 {
		r.status = status
	}
}

func (r *responseRecorder) Write(chunk []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if len(r.body) < textMax {
		r.body = append(r.body, chunk...)
	}
	return len(chunk), nil
}
