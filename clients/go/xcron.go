// Package xcron is a client for xcron, with typed jobs (see App) and workers. It needs Go 1.19 or newer, and no other module.
// A copy of xcron.go alone has everything but the job API. docs/go-sdk.md shows how to use it.
package xcron

import (
	"bufio"
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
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
	// What to do if Schedule is an instant in the past: "run" or "skip".
	IfPast string `json:"if_past,omitempty"`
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
	// The JSON value that a succeeded run stored, or nil.
	Result json.RawMessage `json:"result,omitempty"`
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
	// The type and the stack of the handler's error.
	ErrorType  string `json:"error_type,omitempty"`
	ErrorStack string `json:"error_stack,omitempty"`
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
		if content, err = encodeJSON(req.body); err != nil {
			return nil, err
		}
	}
	header := http.Header{"Content-Type": {"application/json"}}
	if c.Token != "" {
		header.Set("Authorization", "Bearer "+c.Token)
	}
	for name, values := range req.header {
		header[name] = values
	}
	if req.needsIdempotencyKey {
		key, err := randomID()
		if err != nil {
			return nil, err
		}
		header.Set("Idempotency-Key", key)
	}
	if !strings.HasPrefix(req.path, "/v1/") {
		req.path = root + req.path
	}
	ctx, cancel := context.WithTimeout(ctx, orDefault(c.Timeout, callTimeout))
	defer cancel()
	backoff := 200 * time.Millisecond
	for attempts := 1; ; attempts++ {
		first := c.first.Load()
		node := nodes[int(first)%len(nodes)]
		respHeader, apiErr := sendOnce(ctx, httpClient, orDefault(c.TryTimeout, 6*time.Second), node, req, header, content, result)
		if apiErr == nil {
			return respHeader, nil
		}
		// A proxy can respond with 503 after it has forwarded the request, so the status alone proves nothing.
		wasRejected := notExecutedCodes[apiErr.Code] || apiErr.Status == 429 || apiErr.notSent
		isUnknown := apiErr.Status == 0 || apiErr.Status == 502 || apiErr.Status == 503 || apiErr.Status == 504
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

const callTimeout = 30 * time.Second

// encodeJSON does not escape HTML, because the target receives a body exactly as it is encoded here.
func encodeJSON(value any) ([]byte, error) {
	var text bytes.Buffer
	writer := json.NewEncoder(&text)
	writer.SetEscapeHTML(false)
	err := writer.Encode(value)
	return bytes.TrimSpace(text.Bytes()), err
}

// notExecutedCodes are the error codes with which a node responds 503 before it executes a request.
var notExecutedCodes = map[string]bool{
	"starting": true, "no_leader": true, "stopping": true, "storage_failed": true, "overloaded": true,
	"too_many_connections": true, "too_many_subscribers": true,
}

// randomID returns a unique id that starts with the time, because a node stores ordered ids with fewer page writes.
func randomID() (string, error) {
	random := make([]byte, 10)
	_, err := rand.Read(random)
	return fmt.Sprintf("%012x%s", time.Now().UnixMilli(), hex.EncodeToString(random)), err
}

func unreachable(node string, cause error) *Error {
	return &Error{Code: "not_reached", Detail: fmt.Sprintf("no xcron node is reachable at %s: %v", node, cause), cause: cause}
}

func sendOnce(
	ctx context.Context, client *http.Client, limit time.Duration,
	node string, req request, header http.Header, content []byte, result any,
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
	resp, err := client.Do(httpReq)
	var text []byte
	if err == nil {
		text, err = io.ReadAll(resp.Body)
		resp.Body.Close()
	}
	if err != nil {
		apiErr := unreachable(node, err)
		apiErr.notSent = !isConnected.Load()
		return nil, apiErr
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
	transport.MaxIdleConnsPerHost = 100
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

func orDefault[T comparable](given, fallback T) T {
	var zero T
	if given == zero {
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

	method string
	ctx    context.Context
}

// Context returns a context that a worker cancels when the handler should stop. It has the values of the worker's context. For
// an HTTP callback, it is never cancelled.
func (run Run) Context() context.Context {
	if run.ctx == nil {
		return context.Background()
	}
	return run.ctx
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

// ErrGiveUp fails the run without further attempts when a handler returns or wraps it. See also NonRetryable.
var ErrGiveUp = errors.New("given up")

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
func Snooze(delay time.Duration) error {
	result := jobResult{Status: http.StatusServiceUnavailable, Deferred: true, RetryAfterMs: longest(delay, time.Millisecond).Milliseconds()}
	return &resultError{fmt.Errorf("snoozed for %v", delay), result}
}

func retryAfterMs(delay time.Duration) int64 {
	return shortest(longest(delay, time.Millisecond), retryAfterMax).Milliseconds()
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

func (e *PanicError) Error() string { return fmt.Sprint(e.Value) }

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

// Worker configures Client.Work. Name and Handler are required.
type Worker struct {
	// The worker receives the runs of xcron://NAME/….
	Name string
	// Handler executes a run. If it returns an error or panics, the run is retried.
	Handler func(Run) error
	// The maximum number of handlers in flight. The default is 1.
	Concurrency int
	// OnError receives handler errors with their run, and connection errors with nil. It must be safe for concurrent use. The
	// default logs the error, with the stack of a panic.
	OnError func(err error, run *Run)
	// How long a graceful shutdown waits for the handlers. After that, the worker cancels their contexts, and abandons those
	// that have not returned two seconds later. Zero means no limit.
	StopTimeout time.Duration
}

const (
	pollWait = 10 * time.Second
	// A job needs a heartbeat once it is this old. Shorter jobs cost no extra request.
	heartbeatDelay = 500 * time.Millisecond
	// How long a shutdown waits for cancelled handlers, and then for a node to accept the results.
	cancelGrace  = 2 * time.Second
	flushTimeout = 10 * time.Second
	// How long a handler may continue after the node has ended its attempt, before it is reported.
	stuckAfter = 5 * time.Second
	// The number of open polls that offer slots.
	offersMax = 4

	// The limits of a poll request.
	batchMax       = 1000
	reportsMax     = 100
	reportBytesMax = 128 << 10
	stackMax       = 4096
	causesMax      = 8
	textMax        = 1000
	retryAfterMax  = 24 * time.Hour

	// A node pings each upgraded connection at least every 20 s, so a longer silence indicates a network failure.
	idleTimeout = time.Minute
	// The interval at which an upgraded connection notifies the node that a handler is still running.
	keepAliveInterval = 10 * time.Second
	// This response indicates that the handler did not start. The node immediately sends the callback to another worker.
	notStartedResponse = "HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"

	forever = 100 * 365 * 24 * time.Hour
)

// The interval at which a worker that uses the upgrade protocol tries polling again.
var probeInterval = 10 * time.Second

// Receive is Work with the default error hook and no stop timeout.
func (c *Client) Receive(ctx context.Context, name string, concurrency int, handler func(Run) error) error {
	if concurrency < 1 {
		return fmt.Errorf("concurrency must be at least 1, got %d", concurrency)
	}
	return c.Work(ctx, Worker{Name: name, Concurrency: concurrency, Handler: handler})
}

// Work polls the nodes for runs and executes them, so the worker needs no listening address. When ctx is done, Work stops
// accepting runs, waits for the handlers in flight, sends their results and returns nil. It returns an error only if the
// configuration is invalid.
func (c *Client) Work(ctx context.Context, worker Worker) error {
	if worker.Name == "" || worker.Handler == nil {
		return errors.New("a worker needs a name and a handler")
	}
	return c.work(ctx, worker, nil, func(run Run) ([]byte, error) { return nil, worker.Handler(run) })
}

func (c *Client) work(ctx context.Context, worker Worker, jobTypes []string, execute func(Run) ([]byte, error)) error {
	nodes, root, err := c.endpoints()
	switch {
	case err != nil:
		return err
	case worker.Concurrency < 0:
		return fmt.Errorf("concurrency must be at least 1, got %d", worker.Concurrency)
	case worker.Concurrency == 0:
		worker.Concurrency = 1
	}
	host, _ := os.Hostname() // The host is only informational.
	id, err := randomID()
	if err != nil {
		return err
	}
	d := &dispatcher{
		Worker: worker, ctx: ctx, id: id, nodes: nodes, token: c.Token, path: root + "/receivers/" + url.PathEscape(worker.Name),
		events: make(chan func()), done: make(chan struct{}), client: newWorkerClient(),
		jobs: map[*job]bool{}, polls: map[*poll]bool{}, reportedErrors: map[string]bool{},
		jobTypes: jobTypes, execute: execute, identity: map[string]any{"host": host, "pid": os.Getpid(), "sdk": "xcron-go"},
	}
	d.run()
	return nil
}

func logError(err error, run *Run) {
	var panicked *PanicError
	switch {
	case run == nil:
		log.Printf("xcron: %v", err)
	case errors.As(err, &panicked):
		log.Printf("xcron: run %s panicked: %v\n%s", run.ID, err, panicked.Stack)
	default:
		log.Printf("xcron: run %s failed: %+v", run.ID, err)
	}
}

// job is a run that occupies a slot until its handler returns.
type job struct {
	lease       string // Empty in the upgrade protocol.
	leaseTime   time.Duration
	run         Run
	startedAt   time.Time
	cancel      context.CancelFunc
	isListed    bool // An open poll lists the lease.
	isRevoked   bool // The node has ended the attempt, and ignores its result.
	resultReady chan jobResult
}

type jobResult struct {
	Lease        string       `json:"lease"`
	Status       int          `json:"status"`
	Text         string       `json:"text,omitempty"`
	RetryAfterMs int64        `json:"retry_after_ms,omitempty"`
	TookMs       int64        `json:"took_ms"`
	Output       string       `json:"output,omitempty"`
	Deferred     bool         `json:"deferred,omitempty"`
	Error        *errorReport `json:"error,omitempty"`
}

type errorReport struct {
	Type  string `json:"type"`
	Stack string `json:"stack,omitempty"`
}

// pollReport is an item that the worker resends until a poll that contains it succeeds.
type pollReport struct {
	kind      string // The field of the request: "results", "released" or "lost".
	value     json.RawMessage
	leaseTime time.Duration
}

func newPollReport(kind string, value any, leaseTime time.Duration) pollReport {
	encoded, _ := json.Marshal(value) // Strings and results always encode.
	return pollReport{kind, encoded, leaseTime}
}

// poll is a request in flight. A connection of the upgrade protocol counts as a poll that offers one slot.
type poll struct {
	id        string
	take      int
	wait      time.Duration
	reports   []pollReport
	jobs      []*job
	isUpgrade bool
	cursor    int // The worker's failover cursor when the request started.
	ctx       context.Context
	abort     context.CancelFunc
}

// shortestLease returns the shortest lease of the jobs and reports, or forever.
func shortestLease(jobs []*job, reports []pollReport) time.Duration {
	lease := forever
	for _, job := range jobs {
		lease = shortest(lease, job.leaseTime)
	}
	for _, report := range reports {
		lease = shortest(lease, report.leaseTime)
	}
	return lease
}

// dispatcher is the state of a worker. Only the goroutine of Work uses the mutable fields. Other goroutines call post.
type dispatcher struct {
	Worker
	ctx             context.Context
	id, token, path string
	nodes           []string
	events          chan func()
	done            chan struct{}
	identity        map[string]any
	jobTypes        []string // Nil for a worker that takes all types.
	execute         func(Run) (output []byte, err error)

	client         *http.Client
	jobs           map[*job]bool
	polls          map[*poll]bool
	pollCount      int
	reports        []pollReport
	hasBacklog     bool // Whether the last offer got a job for every slot.
	cursor         int  // Selects the node, and increases with each failover.
	failures       int
	resumeAt       time.Time
	reportedErrors map[string]bool
	probeAt        time.Time // When to try polling again. Set only during the fallback.
}

// post runs event on the dispatcher's goroutine. It returns false if the worker has stopped.
func (d *dispatcher) post(event func()) bool {
	select {
	case d.events <- event:
		return true
	case <-d.done:
		return false
	}
}

func (d *dispatcher) isStopping() bool { return d.ctx.Err() != nil }

// run sends polls until the worker's context is done, then shuts the worker down gracefully.
func (d *dispatcher) run() {
	d.pollUntil(d.isStopping, forever, d.ctx.Done())
	for poll := range d.polls {
		if poll.take > 0 {
			poll.abort()
		}
	}
	d.pollUntil(d.areJobsCancelled, orDefault(d.StopTimeout, forever), nil)
	for job := range d.jobs {
		job.cancel()
	}
	d.pollUntil(func() bool { return len(d.jobs) == 0 }, cancelGrace, nil)
	d.pollUntil(d.isFlushed, flushTimeout, nil)
	close(d.done)
	for poll := range d.polls {
		poll.abort()
	}
	d.client.CloseIdleConnections()
}

func (d *dispatcher) areJobsCancelled() bool {
	for job := range d.jobs {
		if job.run.ctx.Err() == nil {
			return false
		}
	}
	return true
}

func (d *dispatcher) isFlushed() bool {
	reports := append([]pollReport{}, d.reports...)
	isOffering := false
	for poll := range d.polls {
		reports = append(reports, poll.reports...)
		// The upgrade connection of an abandoned handler never closes.
		isOffering = isOffering || poll.take > 0 && !(poll.isUpgrade && len(d.jobs) > 0)
	}
	if d.failures >= 2 && d.failures >= len(d.nodes) {
		// No node is reachable. Only results justify delaying the shutdown further.
		return len(trimLost(reports, 0)) == 0
	}
	return len(reports) == 0 && !isOffering
}

func (d *dispatcher) pollUntil(isDone func() bool, timeout time.Duration, wake <-chan struct{}) {
	for deadline := time.Now().Add(timeout); !isDone() && time.Now().Before(deadline); {
		delay := time.Until(d.resumeAt)
		if delay <= 0 {
			d.offerSlots()
			delay = shortest(d.sendReports(), d.sendHeartbeats())
		}
		timer := time.NewTimer(shortest(delay, time.Until(deadline)))
		select {
		case event := <-d.events:
			event()
		case <-timer.C:
		case <-wake:
		}
		timer.Stop()
		d.drainEvents()
	}
}

// drainEvents handles the events that are ready, so that their results share a poll.
func (d *dispatcher) drainEvents() {
	for {
		select {
		case event := <-d.events:
			event()
		default:
			return
		}
	}
}

func (d *dispatcher) offerSlots() {
	free, offers := d.Concurrency, 0
	for job := range d.jobs {
		if job.lease != "" {
			free--
		}
	}
	for poll := range d.polls {
		if poll.take > 0 {
			free -= poll.take
			offers++
		}
	}
	switch {
	case free <= 0 && len(d.polls) == 0 && d.areJobsCancelled():
		// The worker must count as connected while cancelled handlers occupy all slots.
		d.startPoll(&poll{wait: pollWait})
	case free <= 0 || d.isStopping():
	case !d.probeAt.IsZero():
		for ; free > 0; free-- {
			d.startPoll(&poll{take: 1, isUpgrade: true})
		}
	case offers < offersMax:
		p := &poll{take: free, wait: pollWait}
		// A node responds only after it has committed a poll's results. During a backlog they travel separately,
		// so that the next jobs need not wait for that, unless the jobs outrun the commits.
		if !d.hasBacklog || len(d.reports) >= reportsMax {
			p.reports = d.takeReports()
		}
		if free > batchMax {
			p.take = batchMax
		}
		// Only the response confirms the reports, so a poll that contains some is short.
		if len(p.reports) > 0 {
			p.wait = shortest(time.Second, shortestLease(nil, p.reports)/4)
		}
		d.startPoll(p)
	}
}

// sendReports sends the remaining reports, or the probe that ends the fallback. It returns the time until the next probe.
func (d *dispatcher) sendReports() time.Duration {
	for poll := range d.polls {
		if poll.take == 0 && poll.wait == 0 {
			return forever
		}
	}
	delay := forever
	if !d.probeAt.IsZero() && !d.isStopping() {
		delay = time.Until(d.probeAt)
	}
	if len(d.reports) == 0 && delay > 0 {
		return delay
	}
	d.startPoll(&poll{reports: d.takeReports()})
	return forever
}

// sendHeartbeats lists each long job in an open poll, which renews its lease. It returns the time until the next job needs one.
func (d *dispatcher) sendHeartbeats() time.Duration {
	next := forever
	var jobs []*job
	for job := range d.jobs {
		if job.lease == "" || job.isListed || job.isRevoked {
			continue
		}
		delay, age := shortest(heartbeatDelay, job.leaseTime/4), time.Since(job.startedAt)
		next = shortest(next, delay-age)
		// Jobs that are almost due share the poll.
		if age >= delay/2 && len(jobs) < batchMax {
			jobs = append(jobs, job)
		}
	}
	if next > 0 {
		return next
	}
	for _, job := range jobs {
		job.isListed = true
	}
	// A node requires a heartbeat after a third of the lease, and ignores one before a quarter.
	d.startPoll(&poll{wait: shortest(pollWait, shortestLease(jobs, nil)/10*3), jobs: jobs})
	return d.sendHeartbeats()
}

func (d *dispatcher) takeReports() (taken []pollReport) {
	for size := 0; len(d.reports) > 0 && len(taken) < reportsMax && size < reportBytesMax; d.reports = d.reports[1:] {
		taken = append(taken, d.reports[0])
		size += len(d.reports[0].value)
	}
	return taken
}

// trimLost returns the reports without the oldest IDs of lost polls, so that at most limit of these remain.
func trimLost(reports []pollReport, limit int) (kept []pollReport) {
	excess := -limit
	for _, report := range reports {
		if report.kind == "lost" {
			excess++
		}
	}
	for _, report := range reports {
		if report.kind == "lost" && excess > 0 {
			excess--
		} else {
			kept = append(kept, report)
		}
	}
	return kept
}

func (d *dispatcher) startPoll(p *poll) {
	d.pollCount++
	p.id, p.cursor = fmt.Sprintf("%s-%d", d.id, d.pollCount), d.cursor
	p.ctx, p.abort = context.WithCancel(context.Background())
	d.polls[p] = true
	node, client := d.nodes[d.cursor%len(d.nodes)], d.client
	go func() {
		var resp pollResponse
		var err *Error
		if p.isUpgrade {
			err = d.serveUpgrade(p, node)
		} else {
			err = d.sendPoll(client, p, node, &resp)
		}
		d.post(func() { d.finishPoll(p, resp, err) })
	}()
}

type pollResponse struct {
	Jobs []struct {
		Lease, Method, Path, Body string
		LeaseMs                   int64 `json:"lease_ms"`
		Headers                   map[string]string
	}
	Stop []string
}

func (d *dispatcher) sendPoll(client *http.Client, p *poll, node string, resp *pollResponse) *Error {
	running := make([]string, len(p.jobs))
	for index, job := range p.jobs {
		running[index] = job.lease
	}
	body := map[string]any{
		"id": p.id, "worker": d.id, "concurrency": d.Concurrency, "take": p.take, "wait_ms": p.wait.Milliseconds(), "running": running,
		"identity": d.identity,
	}
	if d.jobTypes != nil && len(d.jobTypes) <= batchMax {
		body["jobs"] = d.jobTypes
	}
	for _, report := range p.reports {
		values, _ := body[report.kind].([]json.RawMessage)
		body[report.kind] = append(values, report.value)
	}
	content, _ := json.Marshal(body) // The body has only strings, numbers and valid JSON.
	// The request must time out early enough for a failover before a lease expires.
	margin := longest(time.Second, shortest(5*time.Second, shortestLease(p.jobs, p.reports)/5))
	if d.isStopping() {
		margin = shortest(margin, 2*time.Second)
	}
	sentAt := time.Now()
	req := request{method: "POST", path: d.path + "/poll"}
	header := d.authorize(http.Header{"Content-Type": {"application/json"}})
	_, err := sendOnce(p.ctx, client, p.wait+margin, node, req, header, content, resp)
	if err == nil && len(resp.Jobs)+len(resp.Stop)+len(p.reports) == 0 {
		// Avoid a busy loop if the server responds immediately.
		sleep(p.ctx, shortest(50*time.Millisecond, p.wait)-time.Since(sentAt))
	}
	return err
}

func (d *dispatcher) authorize(header http.Header) http.Header {
	if d.token != "" {
		header.Set("Authorization", "Bearer "+d.token)
	}
	return header
}

func (d *dispatcher) finishPoll(p *poll, resp pollResponse, err *Error) {
	defer p.abort()
	delete(d.polls, p)
	for _, job := range p.jobs {
		job.isListed = false
	}
	if err != nil {
		d.reports = append(p.reports, d.reports...)
		if p.take > 0 && !p.isUpgrade && !err.notSent {
			d.reports = trimLost(append(d.reports, newPollReport("lost", p.id, forever)), reportsMax)
		}
		if p.ctx.Err() == nil {
			d.failOver(p, err)
		}
	} else if !p.isUpgrade {
		d.handleResponse(p, resp)
	}
}

func (d *dispatcher) handleResponse(p *poll, resp pollResponse) {
	d.resetFailures()
	d.probeAt = time.Time{}
	if p.take > 0 {
		d.hasBacklog = len(resp.Jobs) == p.take
	}
	for other := range d.polls {
		if other.isUpgrade {
			other.abort()
		}
	}
	for _, lease := range resp.Stop {
		for _, job := range p.jobs {
			if job.lease == lease && !job.isRevoked {
				job.isRevoked = true
				job.cancel()
				go d.reportIfStuck(job)
			}
		}
	}
	for _, received := range resp.Jobs {
		header := http.Header{}
		for name, value := range received.Headers {
			header.Set(name, value)
		}
		job := &job{lease: received.Lease, leaseTime: time.Duration(received.LeaseMs) * time.Millisecond}
		if !d.startJob(job, received.Method, received.Path, header, []byte(received.Body)) {
			d.reports = append(d.reports, newPollReport("released", job.lease, job.leaseTime))
		}
	}
}

func (d *dispatcher) reportIfStuck(j *job) {
	select {
	case <-j.resultReady:
	case <-time.After(stuckAfter):
		d.reportError(errors.New("the handler ignores its cancelled context, and keeps its slot until it returns"), &j.run)
	}
}

func (d *dispatcher) resetFailures() {
	if d.failures > 0 {
		d.failures, d.reportedErrors = 0, map[string]bool{}
	}
}

// failOver selects the next node or the fallback after a failed request.
func (d *dispatcher) failOver(p *poll, err *Error) {
	if (err.Code == "route_not_found" || err.Code == "feature_level_too_low") && !p.isUpgrade {
		d.probeAt = time.Now().Add(probeInterval)
		d.reports = trimLost(d.reports, 0)
		if len(p.jobs)+len(d.reports) == 0 {
			return
		}
	}
	if p.cursor != d.cursor { // Another request has failed over already.
		return
	}
	d.cursor++
	d.failures++
	if err.Status == 0 {
		// An HTTP/2 connection survives the timeout of a request even if it is dead, so later polls use new connections.
		d.client.CloseIdleConnections()
		d.client = newWorkerClient()
	}
	if d.failures%len(d.nodes) == 0 {
		backoff := 100 * time.Millisecond
		for round := 1; round < d.failures/len(d.nodes) && backoff < 2*time.Second; round++ {
			backoff = nextBackoff(backoff)
		}
		for job := range d.jobs {
			backoff = shortest(backoff, job.leaseTime/8)
		}
		backoff = shortest(backoff, shortestLease(nil, d.reports)/8)
		jitter := time.Duration(time.Now().UnixNano()) % (backoff/2 + 1)
		d.resumeAt = time.Now().Add(backoff - jitter)
	}
	// A single failure is normal during a failover, unless the node rejected the request as invalid.
	key := fmt.Sprint(p.cursor%len(d.nodes), err.Status)
	if (d.failures > 1 || err.Status/100 == 4) && !d.reportedErrors[key] {
		d.reportedErrors[key] = true
		go d.reportError(err, nil)
	}
}

func (w Worker) reportError(err error, run *Run) {
	defer func() {
		if value := recover(); value != nil {
			log.Printf("xcron: OnError panicked: %v\n%s", value, debug.Stack())
		}
	}()
	if w.OnError == nil {
		w.OnError = logError
	}
	w.OnError(err, run)
}

// valuesOnly is a context that has the values of its parent, but not its cancellation.
type valuesOnly struct {
	context.Context
	parent context.Context
}

func (c valuesOnly) Value(key any) any { return c.parent.Value(key) }

// startJob calls the handler in a new goroutine. It returns false if the worker is stopping.
func (d *dispatcher) startJob(j *job, method, path string, header http.Header, body []byte) bool {
	if d.isStopping() {
		return false
	}
	run, parseErr := parseRun(header, body, path)
	run.method = method
	run.ctx, j.cancel = context.WithCancel(valuesOnly{context.Background(), d.ctx})
	j.run, j.startedAt, j.resultReady = run, time.Now(), make(chan jobResult, 1)
	d.jobs[j] = true
	go func() {
		var output []byte
		err := errors.New("the handler called runtime.Goexit")
		defer func() {
			if value := recover(); value != nil {
				err = &PanicError{value, debug.Stack()}
			}
			d.finishJob(j, output, err)
		}()
		if parseErr != nil {
			err = parseErr
			return
		}
		output, err = d.execute(run)
	}()
	return true
}

// finishJob reports the handler's result and frees the slot. It runs on the handler's goroutine.
func (d *dispatcher) finishJob(j *job, output []byte, err error) {
	result := jobResult{Status: http.StatusOK, Output: string(output)}
	if j.run.ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)) {
		// A cancelled handler may have returned early, so its run must not count as succeeded.
		result = jobResult{Status: http.StatusInternalServerError, Text: "the worker stopped before the handler finished"}
	} else if err != nil {
		result = errorResult(err)
		if isSnooze := result.Deferred && result.RetryAfterMs > 0; !isSnooze {
			d.reportError(err, &j.run)
		}
	}
	j.cancel()
	result.Lease, result.TookMs = j.lease, time.Since(j.startedAt).Milliseconds()
	j.resultReady <- result
	d.post(func() {
		delete(d.jobs, j)
		if j.lease != "" && !j.isRevoked {
			d.reports = append(d.reports, newPollReport("results", result, j.leaseTime))
		}
	})
}

func errorResult(err error) jobResult {
	result := jobResult{Status: http.StatusInternalServerError}
	var explicit *resultError
	if errors.As(err, &explicit) {
		result = explicit.result
	}
	if errors.Is(err, ErrGiveUp) && result.Status != http.StatusUnprocessableEntity {
		result = jobResult{Status: http.StatusUnprocessableEntity}
	}
	// Unlike err.Error, Sprint tolerates a nil pointer.
	result.Text, result.Error = truncate(fmt.Sprint(err), textMax), orDefault(result.Error, describeError(err))
	return result
}

// genericErrorType matches the types that only carry a message or wrap another error.
var genericErrorType = regexp.MustCompile(`^\*(errors|fmt)\.|\.resultError$`)

// describeError returns the first specific type among err and its causes. They also serve as the stack, unless err is a panic.
func describeError(err error) *errorReport {
	if panicked, ok := err.(*PanicError); ok {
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
	return &errorReport{orDefault(errorType, "error"), truncate(strings.Join(causes, "\nCaused by: "), stackMax)}
}

// truncate marks the cut, so that the node also redacts a secret that was cut there.
func truncate(text string, bytesMax int) string {
	const mark = "[truncated]"
	if len(text) <= bytesMax {
		return text
	}
	return strings.ToValidUTF8(text[:bytesMax-len(mark)], "") + mark
}

// newWorkerClient returns a client with its own connection pool.
func newWorkerClient() *http.Client {
	transport := httpClient.Transport.(*http.Transport).Clone()
	return &http.Client{Transport: transport, CheckRedirect: httpClient.CheckRedirect}
}

// newUpgradeClient returns a client that uses only HTTP/1.1, because HTTP/2 has no Upgrade header.
func newUpgradeClient() *http.Client {
	client := newWorkerClient()
	transport := client.Transport.(*http.Transport)
	transport.DisableKeepAlives, transport.ForceAttemptHTTP2 = true, false
	transport.TLSNextProto = map[string]func(string, *tls.Conn) http.RoundTripper{}
	if transport.TLSClientConfig != nil {
		transport.TLSClientConfig.NextProtos = nil
	}
	return client
}

// serveUpgrade is the fallback for older nodes. It upgrades a connection, and handles its requests one at a time.
func (d *dispatcher) serveUpgrade(p *poll, node string) *Error {
	connectCtx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(connectCtx, "POST", node+d.path, nil)
	if err != nil {
		return unreachable(node, err)
	}
	req.Header = d.authorize(http.Header{"Connection": {"upgrade"}, "Upgrade": {"xcron"}})
	resp, err := newUpgradeClient().Do(req)
	if err != nil {
		return unreachable(node, err)
	}
	defer resp.Body.Close()
	connection, isOpen := resp.Body.(io.ReadWriteCloser)
	if resp.StatusCode != http.StatusSwitchingProtocols || !isOpen {
		text, _ := io.ReadAll(resp.Body)
		return parseError(resp.StatusCode, text, node)
	}
	requests := make(chan upgradeRequest)
	go readRequests(connection, requests)
	defer func() {
		// The node closes the connection when it reads this response, which also covers a callback that is in flight.
		defer time.AfterFunc(time.Second, func() { connection.Close() }).Stop()
		io.WriteString(connection, notStartedResponse)
		for range requests {
		}
	}()
	for isFirst := true; ; isFirst = false {
		var next upgradeRequest
		idle := time.NewTimer(idleTimeout)
		select {
		case next = <-requests:
		case <-idle.C:
		case <-p.ctx.Done():
		}
		idle.Stop()
		if isFirst && next.Request == nil {
			return unreachable(node, errors.New("the connection closed before the first request"))
		}
		if isFirst {
			d.post(d.resetFailures)
		}
		if next.Request == nil || !d.handleRequest(connection, next, requests) {
			return nil
		}
	}
}

type upgradeRequest struct {
	*http.Request
	body []byte
}

func readRequests(connection io.Reader, requests chan<- upgradeRequest) {
	defer close(requests)
	for reader := bufio.NewReader(connection); ; {
		req, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return
		}
		requests <- upgradeRequest{req, body}
	}
}

// handleRequest handles one request of the upgrade protocol. It returns false if the connection must close.
func (d *dispatcher) handleRequest(connection io.Writer, req upgradeRequest, requests <-chan upgradeRequest) bool {
	if req.Method == http.MethodOptions { // The node's liveness ping.
		return writeResult(connection, jobResult{Status: http.StatusOK})
	}
	j, started := &job{leaseTime: forever}, make(chan bool, 1)
	if !d.post(func() { started <- d.startJob(j, req.Method, req.RequestURI, req.Header, req.body) }) || !<-started {
		return false
	}
	keepAlive := time.NewTicker(keepAliveInterval)
	defer keepAlive.Stop()
	for {
		select {
		case result := <-j.resultReady:
			return writeResult(connection, result)
		case <-keepAlive.C:
			io.WriteString(connection, "HTTP/1.1 102 Processing\r\n\r\n")
		case <-requests: // The node sends nothing during a run, so this is the end of the stream.
			if !d.post(j.cancel) {
				return false
			}
			<-j.resultReady
			return false
		}
	}
}

func writeResult(connection io.Writer, result jobResult) bool {
	head := fmt.Sprintf("HTTP/1.1 %d Result\r\ncontent-type: text/plain; charset=utf-8\r\n", result.Status)
	if result.RetryAfterMs > 0 {
		head += fmt.Sprintf("retry-after: %d\r\n", (result.RetryAfterMs+999)/1000)
	}
	if result.Deferred {
		head += "xcron-deferred: yes\r\n"
	}
	if encode := base64.StdEncoding.EncodeToString; result.Error != nil {
		head += fmt.Sprintf("xcron-error-type: %s\r\nxcron-error-stack: %s\r\n", encode([]byte(result.Error.Type)), encode([]byte(result.Error.Stack)))
	}
	if result.Output != "" {
		head, result.Text = head+"xcron-result: json\r\n", result.Output
	}
	_, err := fmt.Fprintf(connection, "%scontent-length: %d\r\n\r\n%s", head, len(result.Text), result.Text)
	return err == nil
}

func shortest(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longest(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
