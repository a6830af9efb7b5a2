package xcron

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

type sentJob struct {
	Data      int
	RequestID string `json:"request_id"`
}

// serveJobs returns a job type whose requests get the status and the body that respond returns.
func serveJobs(t *testing.T, respond func([]sentJob) (int, string)) (_ *JobType[int, None], connections *atomic.Int64) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(resp http.ResponseWriter, req *http.Request) {
		var body struct{ Jobs []sentJob }
		must(0, json.NewDecoder(req.Body).Decode(&body))
		status, text := respond(body.Jobs)
		resp.WriteHeader(status)
		io.WriteString(resp, text)
	}))
	connections = &atomic.Int64{}
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	return Define[int](NewApp(&Client{URL: server.URL}, "many"), "count", nil, nil), connections
}

func codesOf[R any](results []EnqueueResult[R]) (codes []string) {
	for _, result := range results {
		if apiErr, ok := result.Err.(*Error); ok {
			codes = append(codes, apiErr.Code)
		} else {
			codes = append(codes, fmt.Sprint(result.Err))
		}
	}
	return codes
}

func TestEnqueueManySplitsAndIsolatesBadItems(t *testing.T) {
	var sizes []int
	proxy := newProxy()
	server := httptest.NewServer(http.HandlerFunc(func(resp http.ResponseWriter, req *http.Request) {
		body := must(io.ReadAll(req.Body))
		sizes = append(sizes, bytes.Count(body, []byte(`"request_id"`)))
		req.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(resp, req)
	}))
	defer server.Close()
	job := Define[any](NewApp(&Client{URL: server.URL, Token: nodes.Token}, "split"), "echo", nil, nil)
	equal(t, len(job.EnqueueMany(ctx, nil)), 0)
	items := make([]EnqueueItem[any], 136)
	for at := 130; at < len(items); at++ {
		items[at].Data = strings.Repeat("x", 100_000)
	}
	for _, result := range job.EnqueueMany(ctx, items) {
		must(result.Job, result.Err)
	}
	equal(t, sizes, []int{125, 10, 1})

	deep := json.RawMessage(strings.Repeat("[", 300) + strings.Repeat("]", 300))
	equal(t, codesOf(job.EnqueueMany(ctx, []EnqueueItem[any]{
		{Data: 1}, {Data: deep}, {Data: func() {}}, {Options: EnqueueOptions{Cron: "@daily"}},
		{Data: strings.Repeat("x", 800_000)}, {Options: EnqueueOptions{Key: strings.Repeat("x", 1<<20)}}, {Data: 2},
	})), []string{
		"<nil>", "json_too_deep", "json: unsupported type: func()", "validation_failed",
		"callback_body_too_large", "body_too_large", "<nil>",
	})
}

func TestEnqueueManyRetriesAnItemBeforeTheNextOfItsKey(t *testing.T) {
	var requests [][]sentJob
	job, _ := serveJobs(t, func(jobs []sentJob) (int, string) {
		if requests = append(requests, jobs); len(requests) == 1 {
			return 200, `{"items": [{"error": {"code": "overloaded", "status": 503}}, {"id": "3"}]}`
		}
		return 200, fmt.Sprintf(`{"items": [{"id": "%d"}]}`, jobs[0].Data)
	})
	key := EnqueueOptions{Key: "a"}
	for at, result := range job.EnqueueMany(ctx, []EnqueueItem[int]{{1, key}, {2, key}, {Data: 3}}) {
		equal(t, must(result.Job, result.Err).ID, fmt.Sprint(at+1))
	}
	equal(t, []any{len(requests), requests[1][0], requests[2][0].Data}, []any{3, requests[0][0], 2})
	equal(t, len(job.app.lastCalls), 0)
}

// recordJobs accepts every job once wait has returned, and uses its payload as the ID.
func recordJobs(t *testing.T, wait func()) (*JobType[int, None], *[][]int) {
	requests := &[][]int{}
	job, _ := serveJobs(t, func(jobs []sentJob) (int, string) {
		var payloads []int
		var items []string
		for _, one := range jobs {
			payloads, items = append(payloads, one.Data), append(items, fmt.Sprintf(`{"id": "%d"}`, one.Data))
		}
		*requests = append(*requests, payloads)
		wait()
		return 200, `{"items": [` + strings.Join(items, ",") + "]}"
	})
	return job, requests
}

func TestEnqueueManyMergesOnlyDuplicates(t *testing.T) {
	job, requests := recordJobs(t, func() {})
	keep := EnqueueOptions{Key: "a", IfExists: "keep"}
	for _, options := range []EnqueueOptions{keep, keep, {IdempotencyKey: "e"}} {
		items := make([]EnqueueItem[int], 300)
		for at := range items {
			items[at] = EnqueueItem[int]{at, options}
		}
		for at, result := range job.EnqueueMany(ctx, items) {
			equal(t, []any{result.Job.ID, result.Job.Duplicate}, []any{"0", at > 0})
		}
	}
	first, second := keep, keep
	first.IdempotencyKey, second.IdempotencyKey = "1", "2"
	job.EnqueueMany(ctx, []EnqueueItem[int]{{1, first}, {2, second}})
	job.EnqueueMany(ctx, []EnqueueItem[int]{{3, keep}, {4, EnqueueOptions{Key: "a"}}, {5, keep}})
	equal(t, *requests, [][]int{{0}, {0}, {0}, {1, 2}, {3}, {4}, {5}})
}

func TestWaitingCallsShareOneRequest(t *testing.T) {
	arrived, released := make(chan None, 11), make(chan None)
	job, requests := recordJobs(t, func() { arrived <- None{}; <-released })
	lastCall := func() *turn {
		job.app.mutex.Lock()
		defer job.app.mutex.Unlock()
		return job.app.lastCalls["many:count:a"]
	}
	var ended sync.WaitGroup
	for at := 0; at <= 10; at++ {
		before := lastCall()
		ended.Add(1)
		go func(at int) {
			defer ended.Done()
			must(job.Enqueue(ctx, at, &EnqueueOptions{Key: "a", IfExists: "keep"}))
		}(at)
		until(t, func() bool { return lastCall() != before && len(arrived) > 0 })
	}
	close(released)
	ended.Wait()
	equal(t, *requests, [][]int{{0}, {1}})
}

func TestEnqueueManyStopsAfterAFailedRequest(t *testing.T) {
	requests := 0
	job, _ := serveJobs(t, func(jobs []sentJob) (int, string) {
		if requests++; requests > 1 {
			return 401, `{"code": "unauthorized", "detail": "no token"}`
		}
		return 200, `{"items": [{"error": {"code": "outcome_unknown", "status": 504}}` + strings.Repeat(`, {"id": "1"}`, len(jobs)-1) + "]}"
	})
	results := job.EnqueueMany(ctx, make([]EnqueueItem[int], 300))
	codes := codesOf(results)
	equal(t, []string{codes[0], codes[124], codes[125], codes[299]}, []string{"outcome_unknown", "<nil>", "unauthorized", "unauthorized"})
	equal(t, []any{requests, WasSent(results[0].Err), WasSent(results[125].Err)}, []any{2, true, false})
}

func TestConcurrentCallsReuseConnections(t *testing.T) {
	const callers = 20
	var arrived, ended sync.WaitGroup
	job, connections := serveJobs(t, func(jobs []sentJob) (int, string) {
		arrived.Done()
		if arrived.Wait(); jobs[0].Data%2 == 0 {
			return 400, `{"code": "validation_failed", "detail": "even"}`
		}
		return 200, `{"items": [{"id": "1"}]}`
	})
	for range 3 {
		arrived.Add(callers)
		for at := range callers {
			ended.Go(func() { job.Enqueue(ctx, at, nil) })
		}
		ended.Wait()
	}
	// On a starved machine, net/http may discard a connection whose write is confirmed late.
	equal(t, connections.Load() < 2*callers, true)
}

func TestACallSendsOnlyTheOptionsThatItUses(t *testing.T) {
	job := Define[None](NewApp(&Client{}, "options"), "mail", nil, nil)
	content := string(must(job.encodeItem(None{}, EnqueueOptions{})))
	equal(t, strings.Split(content, `,"request_id"`)[0], `{"job":"mail","app":"options","options":{}`)
	for _, options := range []EnqueueOptions{{IfExists: "keep"}, {IfExists: "keep", Key: "a", Delay: 1, MaxWait: 1}} {
		_, err := job.encodeItem(None{}, options)
		equal(t, IsCode(err, "validation_failed") && !WasSent(err), true)
	}
}

func TestIDsAreBriefUnlessRetriesCouldOutlastThem(t *testing.T) {
	headers := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(resp http.ResponseWriter, req *http.Request) {
		headers <- req.Header.Get("Xcron-Generated-Ids")
		io.WriteString(resp, `{"items":[{"id":"1","run":1}]}`)
	}))
	defer server.Close()
	for timeout, want := range map[time.Duration]string{0: "true", time.Hour: ""} {
		job := Define[int](NewApp(&Client{URL: server.URL, Timeout: timeout}, "brief"), "count", nil, nil)
		must(job.Enqueue(ctx, 1, nil))
		if got := <-headers; got != want {
			t.Errorf("with the timeout %v, the header is %q", timeout, got)
		}
	}
}
