// Package xcron is a client for xcron, and a receiver for its callbacks. Copy this file into a folder of your module. It needs
// Go 1.19 or newer, and no other module. docs/go-sdk.md shows how to use it.
package xcron

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// NewTask is the definition of a task. Schedule and Callback are required. docs/http-api.md explains each field.
type NewTask struct {
	// A cron expression, a macro such as "@daily", an interval such as "@every 90s", or a single instant (see At).
	Schedule    string     `json:"schedule"`
	Callback    Callback   `json:"callback"`
	Key         string     `json:"key,omitempty"`
	Name        string     `json:"name,omitempty"`
	Tags        []string   `json:"tags,omitempty"`
	Timezone    string     `json:"timezone,omitempty"`
	DST         string     `json:"dst,omitempty"`
	Retry       *Retry     `json:"retry,omitempty"`
	Timeout     string     `json:"timeout,omitempty"`
	Completion  string     `json:"completion,omitempty"`
	Deadline    string     `json:"deadline,omitempty"`
	Delivery    string     `json:"delivery,omitempty"`
	Misfire     string     `json:"misfire,omitempty"`
	MisfireMax  int        `json:"misfire_max,omitempty"`
	Overlap     string     `json:"overlap,omitempty"`
	StartsAt    *time.Time `json:"starts_at,omitempty"`
	EndsAt      *time.Time `json:"ends_at,omitempty"`
	MaxRuns     int        `json:"max_runs,omitempty"`
	GiveUpAfter string     `json:"give_up_after,omitempty"`
	Limit       string     `json:"limit,omitempty"`
	Jitter      string     `json:"jitter,omitempty"`
	Except      []string   `json:"except,omitempty"`
	Otherwise   string     `json:"otherwise,omitempty"`
	Workdays    string     `json:"workdays,omitempty"`
	Signature   string     `json:"signature,omitempty"`
	Expect      *Expected  `json:"expect,omitempty"`
	OnFailure   *Notice    `json:"on_failure,omitempty"`
	OnSuccess   *Notice    `json:"on_success,omitempty"`
	History     *History   `json:"history,omitempty"`
}

// At returns the schedule of a task that runs once, at the given instant.
func At(instant time.Time) string { return instant.UTC().Format("2006-01-02T15:04:05.000Z") }

// Callback is the request that xcron sends for each run. Body is any value that encoding/json can marshal.
type Callback struct {
	URL     string            `json:"url"`
	Method  string            `json:"method,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    any               `json:"body,omitempty"`
}

// Retry is the retry policy for failed attempts.
type Retry struct {
	Attempts   int    `json:"attempts,omitempty"`
	Backoff    string `json:"backoff,omitempty"`
	BackoffMax string `json:"backoff_max,omitempty"`
}

// History limits the finished runs that a task retains, by count and by an age such as "30d".
type History struct {
	Runs int    `json:"runs,omitempty"`
	Age  string `json:"age,omitempty"`
}

// Expected is the deadline by which a run must have succeeded.
type Expected struct {
	SucceededBy string `json:"succeeded_by,omitempty"`
	Within      string `json:"within,omitempty"`
}

// Notice is a notification that xcron sends after a run fails or succeeds. An empty URL disables the notification, even if the
// nodes have a default.
type Notice struct {
	URL       string            `json:"url"`
	Headers   map[string]string `json:"headers,omitempty"`
	Format    string            `json:"format,omitempty"`
	Waiting   bool              `json:"waiting,omitempty"`
	Recovered bool              `json:"recovered,omitempty"`
}

// MarshalJSON encodes an empty URL as null.
func (notice Notice) MarshalJSON() ([]byte, error) {
	type plain Notice
	if notice.URL != "" {
		return json.Marshal(plain(notice))
	}
	return json.Marshal(struct {
		plain
		URL *string `json:"url"`
	}{plain: plain(notice)})
}

// Task is a task as a node returns it.
type Task struct {
	NewTask
	ID              string     `json:"id"`
	Namespace       string     `json:"namespace"`
	State           string     `json:"state"`
	Version         int        `json:"version"`
	NextAt          *time.Time `json:"next_at"`
	LastScheduledAt *time.Time `json:"last_scheduled_at"`
	RunCount        int        `json:"run_count"`
	OpenExecutions  int        `json:"open_executions"`
	LastRun         *LastRun   `json:"last_run"`
	CreatedAt       time.Time  `json:"created_at"`
	UpdatedAt       time.Time  `json:"updated_at"`
	FinishedAt      *time.Time `json:"finished_at"`
}

// LastRun summarizes the most recent run of a task.
type LastRun struct {
	ID          string     `json:"id"`
	State       string     `json:"state"`
	ScheduledAt time.Time  `json:"scheduled_at"`
	EndedAt     *time.Time `json:"ended_at"`
	Status      int        `json:"status"`
	Error       string     `json:"error"`
	Attempts    int        `json:"attempts"`
}

// Execution is a run with its attempts.
type Execution struct {
	ID            string     `json:"id"`
	TaskID        string     `json:"task_id"`
	Run           int        `json:"run"`
	Trigger       string     `json:"trigger"`
	ScheduledAt   time.Time  `json:"scheduled_at"`
	NominalAt     time.Time  `json:"nominal_at"`
	Late          bool       `json:"late"`
	State         string     `json:"state"`
	Failures      int        `json:"failures"`
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	DeadlineAt    *time.Time `json:"deadline_at"`
	CreatedAt     time.Time  `json:"created_at"`
	EndedAt       *time.Time `json:"ended_at"`
	Attempts      []Attempt  `json:"attempts"`
}

// Attempt is one request to the target.
type Attempt struct {
	Number    int        `json:"number"`
	Result    string     `json:"result"`
	NodeID    string     `json:"node_id"`
	StartedAt *time.Time `json:"started_at"`
	EndedAt   *time.Time `json:"ended_at"`
	Status    int        `json:"status"`
	Error     string     `json:"error"`
	Excerpt   string     `json:"excerpt"`
}

// Failure is a run that has failed permanently. Its Task has only the ID, namespace, key, name and state.
type Failure struct {
	Task      Task      `json:"task"`
	Execution Execution `json:"execution"`
}

// Error is an error response from a node. If no node responded, Code is "not_reached" and Status is 0.
type Error struct {
	Code   string       `json:"code"` // docs/errors.md lists them.
	Status int          `json:"status"`
	Detail string       `json:"detail"`
	Errors []FieldError `json:"errors"`
	TaskID string       `json:"task_id"`

	cause   error
	notSent bool
}

// FieldError describes one invalid field of the request.
type FieldError struct {
	Path    string `json:"path"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Detail }
func (e *Error) Unwrap() error { return e.cause }

// IsCode reports whether err is an *Error with the given code, such as "task_not_found".
func IsCode(err error, code string) bool {
	var apiErr *Error
	return errors.As(err, &apiErr) && apiErr.Code == code
}

// Client creates and updates tasks. The zero value connects to the local node. A Client is safe for concurrent use.
//
// Methods identify a task by its ID, or by "key:" followed by its key.
type Client struct {
	// One node URL, or a comma-separated list. If a node does not respond, the client fails over to the next.
	URL       string
	Token     string
	Namespace string
	// The timeout of a call, including all retries. The default is 30 s.
	Timeout time.Duration
	// The timeout of each request to a node. The default is 6 s, because a healthy node responds within 5 s, even if only to report
	// that there is no leader.
	TryTimeout time.Duration

	first atomic.Int64
}

// Create creates a task. It sends an idempotency key, so its retries never create a duplicate.
func (c *Client) Create(ctx context.Context, task NewTask) (Task, error) {
	return c.requestTask(ctx, request{method: "POST", path: "/tasks", body: task, needsIdempotencyKey: true})
}

// Put creates the task with this key, or updates it to match task exactly. Call it each time your program starts. The string
// result is "created", "changed" or "unchanged".
func (c *Client) Put(ctx context.Context, key string, task NewTask) (Task, string, error) {
	var result Task
	header, err := c.send(ctx, request{method: "PUT", path: taskPath("key:" + key), body: task, repeatable: true}, &result)
	return result, header.Get("xcron-result"), err
}

// Get returns a task. If the task does not exist, the error has the code "task_not_found".
func (c *Client) Get(ctx context.Context, task string) (Task, error) {
	return c.requestTask(ctx, request{method: "GET", path: taskPath(task), repeatable: true})
}

// Filter selects tasks. Name matches a substring of the name.
type Filter struct{ Tag, State, Name string }

// List calls fn for every task that matches the filter, until fn returns an error.
func (c *Client) List(ctx context.Context, filter Filter, fn func(Task) error) error {
	query := url.Values{}
	for name, value := range map[string]string{"tag": filter.Tag, "state": filter.State, "name": filter.Name} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return paginate(ctx, c, "/tasks", query, fn)
}

// Changes maps field names (see docs/http-api.md) to their new values. A nil value resets a field to its default.
type Changes map[string]any

// Update changes the given fields.
func (c *Client) Update(ctx context.Context, task string, changes Changes) (Task, error) {
	return c.requestTask(ctx, request{method: "PATCH", path: taskPath(task), body: changes, repeatable: true})
}

// UpdateSeen updates a task only if its version still matches seen. The node rejects the update if the task has changed.
func (c *Client) UpdateSeen(ctx context.Context, seen Task, changes Changes) (Task, error) {
	header := http.Header{"If-Match": {fmt.Sprintf(`"%s-%d"`, seen.ID, seen.Version)}}
	// Not idempotent: the first request increments the version, so the node would reject a retry.
	return c.requestTask(ctx, request{method: "PATCH", path: taskPath(seen.ID), body: changes, header: header})
}

// Pause stops a task until it is resumed.
func (c *Client) Pause(ctx context.Context, task string) (Task, error) {
	return c.requestTask(ctx, request{method: "POST", path: taskPath(task) + "/pause", repeatable: true})
}

// Resume resumes a paused task.
func (c *Client) Resume(ctx context.Context, task string) (Task, error) {
	return c.requestTask(ctx, request{method: "POST", path: taskPath(task) + "/resume", repeatable: true})
}

// Run runs the task once now, in addition to its schedule.
func (c *Client) Run(ctx context.Context, task string) (Task, error) {
	return c.requestTask(ctx, request{method: "POST", path: taskPath(task) + "/run", body: struct{}{}, needsIdempotencyKey: true})
}

// RunWith is like Run, but overrides the callback body for this run.
func (c *Client) RunWith(ctx context.Context, task string, body any) (Task, error) {
	return c.requestTask(ctx, request{method: "POST", path: taskPath(task) + "/run", body: Changes{"body": body}, needsIdempotencyKey: true})
}

// Skip skips the run that is due at the given time, which is the task's NextAt. It is idempotent. It returns the due time of the
// following run, or nil if there is none.
func (c *Client) Skip(ctx context.Context, task string, at time.Time) (*time.Time, error) {
	var result struct {
		NextAt *time.Time `json:"next_at"`
	}
	_, err := c.send(ctx, request{method: "POST", path: taskPath(task) + "/skip", body: Changes{"at": at}, repeatable: true}, &result)
	return result.NextAt, err
}

// Cancel ends the task permanently. If the task has already finished, Cancel returns it unchanged.
func (c *Client) Cancel(ctx context.Context, task string) (Task, error) {
	result, err := c.requestTask(ctx, request{method: "DELETE", path: taskPath(task), repeatable: true})
	// A retry also gets this error if the response to the first request was lost.
	if IsCode(err, "task_finished") {
		return c.Get(ctx, task)
	}
	return result, err
}

// Executions calls fn for every run of a task, newest first, until fn returns an error.
func (c *Client) Executions(ctx context.Context, task string, fn func(Execution) error) error {
	return paginate(ctx, c, taskPath(task)+"/executions", url.Values{}, fn)
}

// Failures calls fn for every permanently failed run of any task, most recent first, until fn returns an error.
func (c *Client) Failures(ctx context.Context, fn func(Failure) error) error {
	return paginate(ctx, c, "/dead-letters", url.Values{}, fn)
}

// Retry retries a run that has failed permanently or is waiting for its next attempt.
func (c *Client) Retry(ctx context.Context, run Execution) (Task, error) {
	path := fmt.Sprintf("%s/executions/%d/retry", taskPath(run.TaskID), run.Run)
	return c.requestTask(ctx, request{method: "POST", path: path})
}

// Report is the progress or outcome of a long-running job.
type Report struct {
	Status   string `json:"status"` // "running", "succeeded" or "failed".
	Progress int    `json:"progress,omitempty"`
	Message  string `json:"message,omitempty"`
}

// Report sends a report for a run. Pass the run's ID and ReportToken. If the error has the code "report_late", the run has
// already finished and the caller can stop the job.
func (c *Client) Report(ctx context.Context, runID, token string, report Report) error {
	// The run's report token replaces the client's API token.
	header := http.Header{"Authorization": {"Bearer " + token}}
	path := "/v1/executions/" + url.PathEscape(runID) + "/report"
	_, err := c.send(ctx, request{method: "POST", path: path, body: report, header: header, repeatable: true}, nil)
	return err
}

// Call sends any other request of docs/http-api.md. The path starts with "/v1", and the response is decoded into result. Set repeatable
// if the request is idempotent, which lets the client retry it when the outcome is unknown.
func (c *Client) Call(ctx context.Context, method, path string, body, result any, repeatable bool) error {
	_, err := c.send(ctx, request{method: method, path: path, body: body, repeatable: repeatable}, result)
	return err
}

type request struct {
	method string
	// Relative to the namespace, unless it starts with /v1.
	path   string
	body   any
	header http.Header
	// The request is idempotent.
	repeatable bool
	// The request gets an idempotency key, so a duplicate has no effect.
	needsIdempotencyKey bool
}

func taskPath(task string) string { return "/tasks/" + url.PathEscape(task) }

func (c *Client) requestTask(ctx context.Context, req request) (task Task, err error) {
	_, err = c.send(ctx, req, &task)
	return task, err
}

func paginate[T any](ctx context.Context, c *Client, path string, query url.Values, fn func(T) error) error {
	for {
		var page struct {
			Items      []T    `json:"items"`
			NextCursor string `json:"next_cursor"`
		}
		if _, err := c.send(ctx, request{method: "GET", path: path + "?" + query.Encode(), repeatable: true}, &page); err != nil {
			return err
		}
		for _, item := range page.Items {
			if err := fn(item); err != nil {
				return err
			}
		}
		if page.NextCursor == "" {
			return nil
		}
		query.Set("cursor", page.NextCursor)
	}
}

func (c *Client) send(ctx context.Context, req request, result any) (http.Header, error) {
	nodes, root, err := c.endpoints()
	if err != nil {
		return nil, err
	}
	var content []byte
	if req.body != nil {
		var text bytes.Buffer
		writer := json.NewEncoder(&text)
		// The target receives the body exactly as it is encoded here.
		writer.SetEscapeHTML(false)
		if err := writer.Encode(req.body); err != nil {
			return nil, err
		}
		content = text.Bytes()
	}
	header := http.Header{"Content-Type": {"application/json"}}
	if c.Token != "" {
		header.Set("Authorization", "Bearer "+c.Token)
	}
	for name, values := range req.header {
		header[name] = values
	}
	if req.needsIdempotencyKey {
		key := make([]byte, 16)
		if _, err := rand.Read(key); err != nil {
			return nil, err
		}
		header.Set("Idempotency-Key", hex.EncodeToString(key))
	}
	if !strings.HasPrefix(req.path, "/v1/") {
		req.path = root + req.path
	}
	ctx, cancel := context.WithTimeout(ctx, orDefault(c.Timeout, 30*time.Second))
	defer cancel()
	backoff := 200 * time.Millisecond
	for attempts := 1; ; attempts++ {
		first := c.first.Load()
		node := nodes[int(first)%len(nodes)]
		respHeader, apiErr := sendOnce(ctx, orDefault(c.TryTimeout, 6*time.Second), node, req, header, content, result)
		if apiErr == nil {
			return respHeader, nil
		}
		// After a 503, a 429 or a failure to connect, the request was definitely not executed.
		wasRejected := apiErr.Status == 503 || apiErr.Status == 429 || apiErr.notSent
		isUnknown := apiErr.Status == 0 || apiErr.Status == 502 || apiErr.Status == 504
		if !wasRejected && !(isUnknown && (req.repeatable || req.needsIdempotencyKey)) {
			return nil, apiErr
		}
		// Another goroutine may have failed over already.
		c.first.CompareAndSwap(first, first+1)
		if attempts%len(nodes) == 0 {
			sleep(ctx, backoff)
			backoff = nextBackoff(backoff)
		}
		if ctx.Err() != nil {
			return nil, apiErr
		}
	}
}

func sendOnce(
	ctx context.Context, limit time.Duration, node string, req request, header http.Header, content []byte, result any,
) (http.Header, *Error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var isConnected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }})
	httpReq, err := http.NewRequestWithContext(ctx, req.method, node+req.path, bytes.NewReader(content))
	if err != nil {
		return nil, &Error{Code: "not_reached", Detail: err.Error(), cause: err}
	}
	httpReq.Header = header
	resp, err := httpClient.Do(httpReq)
	var text []byte
	if err == nil {
		text, err = io.ReadAll(resp.Body)
		resp.Body.Close()
	}
	if err != nil {
		detail := fmt.Sprintf("no xcron node is reachable at %s: %v", node, err)
		return nil, &Error{Code: "not_reached", Detail: detail, cause: err, notSent: !isConnected.Load()}
	}
	if resp.StatusCode >= 300 {
		return nil, parseError(resp.StatusCode, text, node)
	}
	if result != nil {
		reader := json.NewDecoder(bytes.NewReader(text))
		// Preserve the precision of large numbers in a callback body.
		reader.UseNumber()
		if err := reader.Decode(result); err != nil {
			return nil, parseError(resp.StatusCode, text, node)
		}
	}
	return resp.Header, nil
}

func parseError(status int, text []byte, node string) *Error {
	var apiErr Error
	if json.Unmarshal(text, &apiErr) != nil || apiErr.Detail == "" {
		apiErr = Error{Code: "not_reached", Detail: fmt.Sprintf("the server at %s (status %d) is not an xcron node", node, status)}
	}
	apiErr.Status = status
	return &apiErr
}

// httpClient closes idle connections before the node does, which is after 30 s. It does not follow redirects: nodes never
// redirect, so a redirect comes from another server, and following it could leak the token.
var httpClient = func() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.IdleConnTimeout = 20 * time.Second
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, CheckRedirect: noRedirect}
}()

var (
	nodeURL       = regexp.MustCompile(`(?i)^https?://[^/]`)
	namespaceName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)
)

// endpoints returns the node URLs and the path prefix of the namespace.
func (c *Client) endpoints() (nodes []string, root string, err error) {
	var given string
	for _, given = range []string{c.URL, os.Getenv("XCRON_URL"), os.Getenv("XCRON_SERVER"), "http://127.0.0.1:8000"} {
		if given != "" {
			break
		}
	}
	for _, one := range strings.Split(given, ",") {
		node := strings.TrimRight(strings.TrimSpace(one), "/")
		if !nodeURL.MatchString(node) {
			return nil, "", fmt.Errorf("%q is not the URL of a node: write http://127.0.0.1:8000, for example", node)
		}
		nodes = append(nodes, node)
	}
	if c.Namespace == "" {
		return nodes, "/v1", nil
	}
	if !namespaceName.MatchString(c.Namespace) {
		return nil, "", fmt.Errorf("%q is not a namespace: write up to 64 letters, digits, dots, hyphens and underscores", c.Namespace)
	}
	return nodes, "/v1/namespaces/" + c.Namespace, nil
}

func orDefault(given, fallback time.Duration) time.Duration {
	if given == 0 {
		return fallback
	}
	return given
}

func sleep(ctx context.Context, backoff time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(backoff):
	}
}

func nextBackoff(backoff time.Duration) time.Duration {
	if backoff > time.Second {
		return 2 * time.Second
	}
	return 2 * backoff
}

// Run is a received callback.
type Run struct {
	ID            string // The same for all attempts. Use it to deduplicate work.
	TaskID        string
	ScheduledAt   time.Time
	PlannedAt     time.Time // The time in the schedule. It is earlier than ScheduledAt if the task has jitter.
	NominalAt     time.Time // The time that the schedule names, before a move to a workday and jitter.
	LastSuccessAt *time.Time
	Attempt       int
	ReportToken   string // Pass it to Report if the task's completion is "report".
	Path          string // The path and query of an xcron:// URL. For HTTP callbacks, get them from your server.
	Header        http.Header
	Body          []byte
}

func parseRun(header http.Header, body []byte, path string) (Run, error) {
	run := Run{
		ID:          header.Get("webhook-id"),
		TaskID:      header.Get("xcron-task-id"),
		ReportToken: header.Get("xcron-report-token"),
		Path:        path,
		Header:      header,
		Body:        body,
	}
	var err error
	if run.ScheduledAt, err = time.Parse(time.RFC3339, header.Get("xcron-scheduled-at")); err != nil {
		return run, err
	}
	// Older nodes do not send this header.
	if run.PlannedAt, err = time.Parse(time.RFC3339, header.Get("xcron-planned-at")); err != nil {
		run.PlannedAt = run.ScheduledAt
	}
	// The header is only sent if it differs from the due time.
	if run.NominalAt, err = time.Parse(time.RFC3339, header.Get("xcron-nominal-at")); err != nil {
		run.NominalAt = run.ScheduledAt
	}
	if last, err := time.Parse(time.RFC3339, header.Get("xcron-last-success-at")); err == nil {
		run.LastSuccessAt = &last
	}
	run.Attempt, err = strconv.Atoi(header.Get("xcron-attempt"))
	return run, err
}

// Verify verifies and parses an HTTP callback. It returns an error unless the callback is signed with one of the secrets and is
// at most five minutes old. Respond with 401 on an error. Pass the raw, unparsed request body.
func Verify(header http.Header, body []byte, secrets ...string) (Run, error) {
	sentAt := header.Get("webhook-timestamp")
	isSigned := false
	for _, secret := range secrets {
		key, err := decodeSecret(secret)
		if err != nil {
			return Run{}, err
		}
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", header.Get("webhook-id"), sentAt, body)
		expected := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
		for _, given := range strings.Fields(header.Get("webhook-signature")) {
			isSigned = isSigned || hmac.Equal([]byte(given), []byte(expected))
		}
	}
	if !isSigned {
		return Run{}, errors.New("the signature does not match this request and secret")
	}
	// The age is checked after the signature, because an unsigned timestamp proves nothing.
	seconds, err := strconv.ParseInt(sentAt, 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > 5*time.Minute {
		return Run{}, errors.New("the callback was sent more than five minutes ago or in the future: check for clock skew")
	}
	return parseRun(header, body, "")
}

// decodeSecret decodes a base64 secret, with or without the prefix "whsec_".
func decodeSecret(secret string) ([]byte, error) {
	text := strings.TrimRight(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"), "=")
	key, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(text))
	if err != nil || len(key) == 0 {
		return nil, errors.New("the secret must be base64, with or without the prefix whsec_")
	}
	return key, nil
}

// ErrGiveUp fails the run without further attempts when a handler returns or wraps it.
var ErrGiveUp = errors.New("given up")

const (
	// A node pings each receiver at least every 20 s, so a longer silence indicates a network failure.
	idleTimeout = time.Minute
	// The interval at which a receiver notifies the node that a handler is still running.
	keepAliveInterval = 10 * time.Second
	// How long a connection stays open after its receiver shuts down, in case a callback is in flight.
	closeDelay = time.Second
	// This response indicates that the handler did not start. The node immediately sends the callback to another receiver.
	notStartedResponse = "HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
)

// Receive connects to the nodes and receives the callbacks of xcron://NAME/…, so the worker needs no listening address. It calls
// handler for each callback, up to concurrency at a time. If handler returns an error, the run is retried. When ctx is done,
// Receive finishes the callbacks in flight, leaves the rest to other workers, and returns.
func (c *Client) Receive(ctx context.Context, name string, concurrency int, handler func(Run) error) error {
	nodes, root, err := c.endpoints()
	if err != nil {
		return err
	}
	if concurrency < 1 {
		return fmt.Errorf("concurrency must be at least 1, got %d", concurrency)
	}
	path := root + "/receivers/" + url.PathEscape(name)
	var lastError atomic.Value
	var wg sync.WaitGroup
	for index := 0; index < concurrency; index++ {
		wg.Add(1)
		go func(index int) {
			defer wg.Done()
			backoff := 250 * time.Millisecond
			for attempts := 1; ctx.Err() == nil; attempts++ {
				node := nodes[(index+attempts-1)%len(nodes)]
				err := c.serveConnection(ctx, node+path, handler)
				if err == nil {
					backoff = 250 * time.Millisecond
					lastError.Store("")
					continue
				}
				// All slots get the same error, so log it only once.
				if problem := fmt.Sprintf("xcron: %s: %v", node, err); ctx.Err() == nil && lastError.Swap(problem) != problem {
					log.Print(problem)
				}
				if attempts%len(nodes) == 0 {
					sleep(ctx, backoff)
					backoff = nextBackoff(backoff)
				}
			}
		}(index)
	}
	wg.Wait()
	return nil
}

// serveConnection opens a connection and handles its callbacks one at a time. It returns nil when the connection closes.
func (c *Client) serveConnection(ctx context.Context, address string, handler func(Run) error) error {
	connectCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(connectCtx, "POST", address, nil)
	if err != nil {
		return err
	}
	req.Header = http.Header{"Connection": {"upgrade"}, "Upgrade": {"xcron"}}
	if c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	connection, isOpen := resp.Body.(io.ReadWriteCloser)
	if resp.StatusCode != http.StatusSwitchingProtocols || !isOpen {
		text, _ := io.ReadAll(resp.Body)
		return parseError(resp.StatusCode, text, address)
	}
	slot := &slot{connection: connection}
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-ctx.Done():
			slot.drain()
		case <-ended:
		}
	}()
	idleTimer := time.AfterFunc(idleTimeout, func() { connection.Close() })
	defer idleTimer.Stop()
	requests := bufio.NewReader(connection)
	for isFirst := true; ; isFirst = false {
		req, err := http.ReadRequest(requests)
		if err != nil && isFirst && ctx.Err() == nil {
			return fmt.Errorf("the connection closed before the first request: %w", err)
		}
		if err != nil {
			return nil
		}
		body, err := io.ReadAll(req.Body)
		if err != nil || !slot.acquire() {
			return nil
		}
		idleTimer.Stop()
		status, text := 200, ""
		// An OPTIONS request is the node's liveness ping.
		if req.Method != http.MethodOptions {
			status, text = slot.handle(req, body, handler)
		}
		slot.respond(status, text)
		idleTimer.Reset(idleTimeout)
	}
}

// slot is one connection. Separate goroutines write its responses, keep-alives and shutdown response.
type slot struct {
	connection io.ReadWriteCloser
	lock       sync.Mutex
	isBusy     bool
	isDraining bool
	isDrained  bool
}

// acquire marks the slot as busy. It returns false if the slot has already reported this request as not started.
func (p *slot) acquire() bool {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.isBusy = !p.isDrained
	return p.isBusy
}

func (p *slot) respond(status int, text string) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.isBusy = false
	const head = "HTTP/1.1 %d Answer\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: %d\r\n\r\n%s"
	fmt.Fprintf(p.connection, head, status, len(text), text)
	if p.isDraining {
		p.sendShutdown()
	}
}

func (p *slot) drain() {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.isDraining = true
	if !p.isBusy {
		p.sendShutdown()
	}
}

func (p *slot) sendShutdown() {
	p.isDrained = true
	io.WriteString(p.connection, notStartedResponse)
	time.AfterFunc(closeDelay, func() { p.connection.Close() })
}

func (p *slot) handle(req *http.Request, body []byte, handler func(Run) error) (status int, text string) {
	run, err := parseRun(req.Header, body, req.RequestURI)
	if err != nil {
		return 500, err.Error()
	}
	done := make(chan struct{})
	defer close(done)
	go p.sendKeepAlives(done)
	defer func() {
		if problem := recover(); problem != nil {
			log.Printf("xcron: run %s: %v\n%s", run.ID, problem, debug.Stack())
			status, text = 500, fmt.Sprint(problem)
		}
	}()
	err = handler(run)
	switch {
	case err == nil:
		return 200, ""
	case errors.Is(err, ErrGiveUp):
		return 422, err.Error()
	default:
		return 500, err.Error()
	}
}

// sendKeepAlives runs until the handler returns, because nodes and proxies time out on a silent connection.
func (p *slot) sendKeepAlives(done <-chan struct{}) {
	ticker := time.NewTicker(keepAliveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			p.lock.Lock()
			if p.isBusy {
				io.WriteString(p.connection, "HTTP/1.1 102 Processing\r\n\r\n")
			}
			p.lock.Unlock()
		}
	}
}
