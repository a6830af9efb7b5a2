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

// NewTask is what you say about a task. Schedule and Callback are needed. docs/http-api.md explains each field.
type NewTask struct {
	// A crontab line, a macro such as "@daily", an interval such as "@every 90s", or one instant: see At.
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
}

// At is the schedule of a task that runs once.
func At(instant time.Time) string { return instant.UTC().Format("2006-01-02T15:04:05.000Z") }

// Callback is the request that is sent. Body is anything that encoding/json can write.
type Callback struct {
	URL     string            `json:"url"`
	Method  string            `json:"method,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    any               `json:"body,omitempty"`
}

// Retry says what happens after a failure.
type Retry struct {
	Attempts   int    `json:"attempts,omitempty"`
	Backoff    string `json:"backoff,omitempty"`
	BackoffMax string `json:"backoff_max,omitempty"`
}

// Expected says when a run must have succeeded.
type Expected struct {
	SucceededBy string `json:"succeeded_by,omitempty"`
	Within      string `json:"within,omitempty"`
}

// Notice is a call after a run has failed or succeeded. Without a URL nothing is called, whatever the nodes do by default.
type Notice struct {
	URL       string            `json:"url"`
	Headers   map[string]string `json:"headers,omitempty"`
	Format    string            `json:"format,omitempty"`
	Waiting   bool              `json:"waiting,omitempty"`
	Recovered bool              `json:"recovered,omitempty"`
}

// MarshalJSON writes null for a missing URL.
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

// Task is a task as a node knows it.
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

// LastRun is the newest run of a task, in short.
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

// Failure is a run that has failed for good. Its task has only an id, a namespace, a key, a name and a state.
type Failure struct {
	Task      Task      `json:"task"`
	Execution Execution `json:"execution"`
}

// Error is what a node has refused. Without an answer, Code is "not_reached" and Status is 0.
type Error struct {
	Code   string       `json:"code"` // docs/errors.md lists them.
	Status int          `json:"status"`
	Detail string       `json:"detail"`
	Errors []FieldError `json:"errors"`
	TaskID string       `json:"task_id"`

	cause   error
	notSent bool
}

// FieldError says what is wrong with one field of the request.
type FieldError struct {
	Path    string `json:"path"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Detail }
func (e *Error) Unwrap() error { return e.cause }

// IsCode tells whether a node has refused a call for this reason, such as "task_not_found".
func IsCode(err error, code string) bool {
	var refused *Error
	return errors.As(err, &refused) && refused.Code == code
}

// Client creates and changes tasks. Its zero value asks the node on this machine. Goroutines can share a client.
//
// A task is named by its id, or as "key:" and its key.
type Client struct {
	// One node, or several with commas between them: if one does not answer, the next one is asked.
	URL       string
	Token     string
	Namespace string
	// For a whole call, with all tries. By default 30 s.
	Timeout time.Duration
	// For each node that is asked. By default 6 s: one that works answers within 5 s, if only to say that nobody leads.
	TryTimeout time.Duration

	first atomic.Int64
}

// Create creates a task. If the call has to be repeated, there is still only one.
func (c *Client) Create(ctx context.Context, task NewTask) (Task, error) {
	return c.change(ctx, request{method: "POST", path: "/tasks", body: task, once: true})
}

// Put creates the task with this key, or changes it to match task exactly. Call it at each start of your program. The text says
// what was done: "created", "changed" or "unchanged".
func (c *Client) Put(ctx context.Context, key string, task NewTask) (Task, string, error) {
	var told Task
	header, err := c.ask(ctx, request{method: "PUT", path: pathOf("key:" + key), body: task, repeatable: true}, &told)
	return told, header.Get("xcron-result"), err
}

// Get reads a task. If there is none, the error has the code "task_not_found".
func (c *Client) Get(ctx context.Context, task string) (Task, error) {
	return c.change(ctx, request{method: "GET", path: pathOf(task), repeatable: true})
}

// Filter selects tasks. Name is a part of the name.
type Filter struct{ Tag, State, Name string }

// List calls each with all tasks that fit, until it returns an error.
func (c *Client) List(ctx context.Context, filter Filter, each func(Task) error) error {
	query := url.Values{}
	for name, value := range map[string]string{"tag": filter.Tag, "state": filter.State, "name": filter.Name} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return pages(ctx, c, "/tasks", query, each)
}

// Changes are the fields that change, with the names of docs/http-api.md. With nil, a field gets its default.
type Changes map[string]any

// Update changes the given fields.
func (c *Client) Update(ctx context.Context, task string, changes Changes) (Task, error) {
	return c.change(ctx, request{method: "PATCH", path: pathOf(task), body: changes, repeatable: true})
}

// UpdateSeen changes a task as you have read it. That is refused if somebody else has changed it since then.
func (c *Client) UpdateSeen(ctx context.Context, seen Task, changes Changes) (Task, error) {
	header := http.Header{"If-Match": {fmt.Sprintf(`"%s-%d"`, seen.ID, seen.Version)}}
	// Repeated, it would be refused because of the version that it has made itself.
	return c.change(ctx, request{method: "PATCH", path: pathOf(seen.ID), body: changes, header: header})
}

// Pause stops a task until it is resumed.
func (c *Client) Pause(ctx context.Context, task string) (Task, error) {
	return c.change(ctx, request{method: "POST", path: pathOf(task) + "/pause", repeatable: true})
}

// Resume lets a paused task go on.
func (c *Client) Resume(ctx context.Context, task string) (Task, error) {
	return c.change(ctx, request{method: "POST", path: pathOf(task) + "/resume", repeatable: true})
}

// Run runs the task once now, in addition to its schedule.
func (c *Client) Run(ctx context.Context, task string) (Task, error) {
	return c.change(ctx, request{method: "POST", path: pathOf(task) + "/run", body: struct{}{}, once: true})
}

// RunWith is Run with another body than the task has.
func (c *Client) RunWith(ctx context.Context, task string, body any) (Task, error) {
	return c.change(ctx, request{method: "POST", path: pathOf(task) + "/run", body: Changes{"body": body}, once: true})
}

// Skip skips the run that is due at this time, which is NextAt of the task. The call may be repeated. It returns when the one
// after it is due, or nil if that was the last one.
func (c *Client) Skip(ctx context.Context, task string, at time.Time) (*time.Time, error) {
	var told struct {
		NextAt *time.Time `json:"next_at"`
	}
	_, err := c.ask(ctx, request{method: "POST", path: pathOf(task) + "/skip", body: Changes{"at": at}, repeatable: true}, &told)
	return told.NextAt, err
}

// Cancel ends the task for good. One that is over already is returned as it is.
func (c *Client) Cancel(ctx context.Context, task string) (Task, error) {
	told, err := c.change(ctx, request{method: "DELETE", path: pathOf(task), repeatable: true})
	// Also what a second try hears if the answer to the first one was lost.
	if IsCode(err, "task_finished") {
		return c.Get(ctx, task)
	}
	return told, err
}

// Executions calls each with the runs of a task, newest first, until it returns an error.
func (c *Client) Executions(ctx context.Context, task string, each func(Execution) error) error {
	return pages(ctx, c, pathOf(task)+"/executions", url.Values{}, each)
}

// Failures calls each with the runs of all tasks that have failed for good, most recent first, until it returns an error.
func (c *Client) Failures(ctx context.Context, each func(Failure) error) error {
	return pages(ctx, c, "/dead-letters", url.Values{}, each)
}

// Retry tries a run again that has failed for good, or that waits for its next attempt.
func (c *Client) Retry(ctx context.Context, run Execution) (Task, error) {
	path := fmt.Sprintf("%s/executions/%d/retry", pathOf(run.TaskID), run.Run)
	return c.change(ctx, request{method: "POST", path: path})
}

// Report says how a long job goes on or ends.
type Report struct {
	Status   string `json:"status"` // "running", "succeeded" or "failed".
	Progress int    `json:"progress,omitempty"`
	Message  string `json:"message,omitempty"`
}

// Report reports on a run, which has its ID and ReportToken. If the error has the code "report_late", the run is over, and the
// work can be stopped.
func (c *Client) Report(ctx context.Context, runID, token string, report Report) error {
	// The token of the run takes the place of that of the client.
	header := http.Header{"Authorization": {"Bearer " + token}}
	path := "/v1/executions/" + url.PathEscape(runID) + "/report"
	_, err := c.ask(ctx, request{method: "POST", path: path, body: report, header: header, repeatable: true}, nil)
	return err
}

// Call makes any other request of docs/http-api.md, with its path from "/v1" on, and reads the answer into told. Say repeatable
// if it does no harm when it arrives twice.
func (c *Client) Call(ctx context.Context, method, path string, body, told any, repeatable bool) error {
	_, err := c.ask(ctx, request{method: method, path: path, body: body, repeatable: repeatable}, told)
	return err
}

type request struct {
	method string
	// Below the namespace, unless it begins with /v1.
	path   string
	body   any
	header http.Header
	// It does no harm when it arrives twice.
	repeatable bool
	// It gets a key, with which a second one has no further effect.
	once bool
}

func pathOf(task string) string { return "/tasks/" + url.PathEscape(task) }

func (c *Client) change(ctx context.Context, asked request) (task Task, err error) {
	_, err = c.ask(ctx, asked, &task)
	return task, err
}

func pages[T any](ctx context.Context, c *Client, path string, query url.Values, each func(T) error) error {
	for {
		var page struct {
			Items      []T    `json:"items"`
			NextCursor string `json:"next_cursor"`
		}
		if _, err := c.ask(ctx, request{method: "GET", path: path + "?" + query.Encode(), repeatable: true}, &page); err != nil {
			return err
		}
		for _, item := range page.Items {
			if err := each(item); err != nil {
				return err
			}
		}
		if page.NextCursor == "" {
			return nil
		}
		query.Set("cursor", page.NextCursor)
	}
}

func (c *Client) ask(ctx context.Context, asked request, told any) (http.Header, error) {
	nodes, root, err := c.places()
	if err != nil {
		return nil, err
	}
	var content []byte
	if asked.body != nil {
		var text bytes.Buffer
		writer := json.NewEncoder(&text)
		// The target gets a body as it is written here.
		writer.SetEscapeHTML(false)
		if err := writer.Encode(asked.body); err != nil {
			return nil, err
		}
		content = text.Bytes()
	}
	header := http.Header{"Content-Type": {"application/json"}}
	if c.Token != "" {
		header.Set("Authorization", "Bearer "+c.Token)
	}
	for name, values := range asked.header {
		header[name] = values
	}
	if asked.once {
		key := make([]byte, 16)
		if _, err := rand.Read(key); err != nil {
			return nil, err
		}
		header.Set("Idempotency-Key", hex.EncodeToString(key))
	}
	if !strings.HasPrefix(asked.path, "/v1/") {
		asked.path = root + asked.path
	}
	ctx, cancel := context.WithTimeout(ctx, orDefault(c.Timeout, 30*time.Second))
	defer cancel()
	pause := 200 * time.Millisecond
	for tries := 1; ; tries++ {
		first := c.first.Load()
		node := nodes[int(first)%len(nodes)]
		answered, refused := askOnce(ctx, orDefault(c.TryTimeout, 6*time.Second), node, asked, header, content, told)
		if refused == nil {
			return answered, nil
		}
		// After 503 and 429, and without a connection, the request was certainly not carried out.
		wasRefused := refused.Status == 503 || refused.Status == 429 || refused.notSent
		isUnknown := refused.Status == 0 || refused.Status == 502 || refused.Status == 504
		if !wasRefused && !(isUnknown && (asked.repeatable || asked.once)) {
			return nil, refused
		}
		// Another goroutine may have moved on already.
		c.first.CompareAndSwap(first, first+1)
		if tries%len(nodes) == 0 {
			pauseFor(ctx, pause)
			pause = longer(pause)
		}
		if ctx.Err() != nil {
			return nil, refused
		}
	}
}

func askOnce(
	ctx context.Context, limit time.Duration, node string, asked request, header http.Header, content []byte, told any,
) (http.Header, *Error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var isConnected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }})
	sent, err := http.NewRequestWithContext(ctx, asked.method, node+asked.path, bytes.NewReader(content))
	if err != nil {
		return nil, &Error{Code: "not_reached", Detail: err.Error(), cause: err}
	}
	sent.Header = header
	answer, err := connections.Do(sent)
	var text []byte
	if err == nil {
		text, err = io.ReadAll(answer.Body)
		answer.Body.Close()
	}
	if err != nil {
		detail := fmt.Sprintf("there is no answer from an xcron node at %s: %v", node, err)
		return nil, &Error{Code: "not_reached", Detail: detail, cause: err, notSent: !isConnected.Load()}
	}
	if answer.StatusCode >= 300 {
		return nil, refusal(answer.StatusCode, text, node)
	}
	if told != nil {
		reader := json.NewDecoder(bytes.NewReader(text))
		// Long numbers in a body stay as they are.
		reader.UseNumber()
		if err := reader.Decode(told); err != nil {
			return nil, refusal(answer.StatusCode, text, node)
		}
	}
	return answer.Header, nil
}

func refusal(status int, text []byte, node string) *Error {
	var refused Error
	if json.Unmarshal(text, &refused) != nil || refused.Detail == "" {
		refused = Error{Code: "not_reached", Detail: fmt.Sprintf("the server at %s (status %d) is not an xcron node", node, status)}
	}
	refused.Status = status
	return &refused
}

// connections are closed before a node closes them, which is after 30 s. A node never redirects. So another server must have
// answered then, and it must not get the token.
var connections = func() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.IdleConnTimeout = 20 * time.Second
	refuse := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, CheckRedirect: refuse}
}()

var (
	nodeURL       = regexp.MustCompile(`(?i)^https?://[^/]`)
	namespaceName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)
)

// places returns the nodes, and the path below which the tasks are.
func (c *Client) places() (nodes []string, root string, err error) {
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

func orDefault(given, usual time.Duration) time.Duration {
	if given == 0 {
		return usual
	}
	return given
}

func pauseFor(ctx context.Context, pause time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

func longer(pause time.Duration) time.Duration {
	if pause > time.Second {
		return 2 * time.Second
	}
	return 2 * pause
}

// Run is a callback.
type Run struct {
	ID            string // The same for all attempts. Remember it to avoid doing the work twice.
	TaskID        string
	ScheduledAt   time.Time
	PlannedAt     time.Time // The time that the schedule names. It is earlier than ScheduledAt if the task has a jitter.
	LastSuccessAt *time.Time
	Attempt       int
	ReportToken   string // For Report, if the completion of the task is "report".
	Path          string // The path and query of an xcron:// URL. By HTTP, your server knows it.
	Header        http.Header
	Body          []byte
}

func runOf(header http.Header, body []byte, path string) (Run, error) {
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
	// Older nodes do not send it.
	if run.PlannedAt, err = time.Parse(time.RFC3339, header.Get("xcron-planned-at")); err != nil {
		run.PlannedAt = run.ScheduledAt
	}
	if last, err := time.Parse(time.RFC3339, header.Get("xcron-last-success-at")); err == nil {
		run.LastSuccessAt = &last
	}
	run.Attempt, err = strconv.Atoi(header.Get("xcron-attempt"))
	return run, err
}

// Verify reads a callback that came by HTTP. It returns an error unless the callback is signed with one of the secrets, and at
// most five minutes old: answer 401 then. The body is what came, before anything has parsed it.
func Verify(header http.Header, body []byte, secrets ...string) (Run, error) {
	sentAt := header.Get("webhook-timestamp")
	isSigned := false
	for _, secret := range secrets {
		key, err := keyOf(secret)
		if err != nil {
			return Run{}, err
		}
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", header.Get("webhook-id"), sentAt, body)
		wanted := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
		for _, given := range strings.Fields(header.Get("webhook-signature")) {
			isSigned = isSigned || hmac.Equal([]byte(given), []byte(wanted))
		}
	}
	if !isSigned {
		return Run{}, errors.New("the request is not signed with this secret")
	}
	// The age is checked after the signature, because an unsigned time proves nothing.
	seconds, err := strconv.ParseInt(sentAt, 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > 5*time.Minute {
		return Run{}, errors.New("the callback was sent more than five minutes ago, or the clocks differ")
	}
	return runOf(header, body, "")
}

// keyOf reads a secret. It is base64, with or without "whsec_" before it.
func keyOf(secret string) ([]byte, error) {
	text := strings.TrimRight(strings.TrimPrefix(strings.TrimSpace(secret), "whsec_"), "=")
	key, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(text))
	if err != nil || len(key) == 0 {
		return nil, errors.New(`the secret must be base64, as "openssl rand -base64 32" prints it`)
	}
	return key, nil
}

// ErrGiveUp in the error of your work says that another attempt is no use: the run has failed.
var ErrGiveUp = errors.New("given up")

const (
	// A node asks at least every 20 s whether a receiver is there. If it does not, the network is gone.
	silentMax = time.Minute
	// So often a receiver tells the node that it is still at work.
	atWorkEvery = 10 * time.Second
	// So long a connection stays after its receiver has left, in case that a callback is on its way.
	leftFor = time.Second
	// This answer says that nothing was begun. Another receiver gets the callback at once.
	notBegun = "HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
)

// Receive gets the callbacks of xcron://NAME/… for a program without an address, which opens connections to the nodes. It calls
// work for each, up to atOnce at a time. If that returns an error, the run is tried again. Once ctx is done, Receive finishes what
// has begun, leaves the rest to others, and returns.
func (c *Client) Receive(ctx context.Context, name string, atOnce int, work func(Run) error) error {
	nodes, root, err := c.places()
	if err != nil {
		return err
	}
	if atOnce < 1 {
		return fmt.Errorf("atOnce is %d: a receiver takes at least one callback at a time", atOnce)
	}
	path := root + "/receivers/" + url.PathEscape(name)
	var told atomic.Value
	var all sync.WaitGroup
	for at := 0; at < atOnce; at++ {
		all.Add(1)
		go func(at int) {
			defer all.Done()
			pause := 250 * time.Millisecond
			for tries := 1; ctx.Err() == nil; tries++ {
				node := nodes[(at+tries-1)%len(nodes)]
				err := c.takeCallbacks(ctx, node+path, work)
				if err == nil {
					pause = 250 * time.Millisecond
					told.Store("")
					continue
				}
				// All places have the same problem.
				if problem := fmt.Sprintf("xcron: %s: %v", node, err); ctx.Err() == nil && told.Swap(problem) != problem {
					log.Print(problem)
				}
				if tries%len(nodes) == 0 {
					pauseFor(ctx, pause)
					pause = longer(pause)
				}
			}
		}(at)
	}
	all.Wait()
	return nil
}

// takeCallbacks opens a connection, over which one callback comes at a time. It returns nil once that has ended.
func (c *Client) takeCallbacks(ctx context.Context, address string, work func(Run) error) error {
	opening, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	asked, err := http.NewRequestWithContext(opening, "POST", address, nil)
	if err != nil {
		return err
	}
	asked.Header = http.Header{"Connection": {"upgrade"}, "Upgrade": {"xcron"}}
	if c.Token != "" {
		asked.Header.Set("Authorization", "Bearer "+c.Token)
	}
	answer, err := connections.Do(asked)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	connection, isOpen := answer.Body.(io.ReadWriteCloser)
	if answer.StatusCode != http.StatusSwitchingProtocols || !isOpen {
		text, _ := io.ReadAll(answer.Body)
		return refusal(answer.StatusCode, text, address)
	}
	place := &place{connection: connection}
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-ctx.Done():
			place.leave()
		case <-ended:
		}
	}()
	silence := time.AfterFunc(silentMax, func() { connection.Close() })
	defer silence.Stop()
	requests := bufio.NewReader(connection)
	for isFirst := true; ; isFirst = false {
		asked, err := http.ReadRequest(requests)
		if err != nil && isFirst && ctx.Err() == nil {
			return fmt.Errorf("the connection has ended at once: %w", err)
		}
		if err != nil {
			return nil
		}
		body, err := io.ReadAll(asked.Body)
		if err != nil || !place.begin() {
			return nil
		}
		silence.Stop()
		status, text := 200, ""
		// With OPTIONS, the node asks whether this program is there.
		if asked.Method != http.MethodOptions {
			status, text = place.workOn(asked, body, work)
		}
		place.answer(status, text)
		silence.Reset(silentMax)
	}
}

// place is one connection. Its callback, the signs of life meanwhile and the farewell come from several goroutines.
type place struct {
	connection io.ReadWriteCloser
	lock       sync.Mutex
	isBusy     bool
	isLeaving  bool
	hasLeft    bool
}

// begin returns false if the node knows already that this request was not begun.
func (p *place) begin() bool {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.isBusy = !p.hasLeft
	return p.isBusy
}

func (p *place) answer(status int, text string) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.isBusy = false
	const head = "HTTP/1.1 %d Answer\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: %d\r\n\r\n%s"
	fmt.Fprintf(p.connection, head, status, len(text), text)
	if p.isLeaving {
		p.sayFarewell()
	}
}

func (p *place) leave() {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.isLeaving = true
	if !p.isBusy {
		p.sayFarewell()
	}
}

func (p *place) sayFarewell() {
	p.hasLeft = true
	io.WriteString(p.connection, notBegun)
	time.AfterFunc(leftFor, func() { p.connection.Close() })
}

func (p *place) workOn(asked *http.Request, body []byte, work func(Run) error) (status int, text string) {
	run, err := runOf(asked.Header, body, asked.RequestURI)
	if err != nil {
		return 500, err.Error()
	}
	done := make(chan struct{})
	defer close(done)
	go p.sayAtWork(done)
	defer func() {
		if problem := recover(); problem != nil {
			log.Printf("xcron: run %s: %v\n%s", run.ID, problem, debug.Stack())
			status, text = 500, fmt.Sprint(problem)
		}
	}()
	err = work(run)
	switch {
	case err == nil:
		return 200, ""
	case errors.Is(err, ErrGiveUp):
		return 422, err.Error()
	default:
		return 500, err.Error()
	}
}

// sayAtWork goes on until the work is done: nodes wait only so long for a sign of life, and so do proxies on the way.
func (p *place) sayAtWork(done <-chan struct{}) {
	ticker := time.NewTicker(atWorkEvery)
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
