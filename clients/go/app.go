package xcron

import (
	"context"
	"sync"
)

// App is a group of jobs that share workers. Once its jobs are defined, it is safe for concurrent use.
type App struct {
	client     *Client
	name       string
	executors  map[string]func(Run, envelope) (encodedResult, error) // By job name. Nil for a job without a handler.
	schedules  map[string]NewTask                                    // By task key.
	settings   map[string]JobOptions                                 // By job name. The options that workers declare in their polls.
	mutex      sync.Mutex
	lastCalls  map[string]*turn // By task key.
	recorded   []*recordedJob   // Nil unless the app is recording.
	middleware []Middleware
}

// Middleware runs around each attempt, in the handler's goroutine. next calls the handler with the given context, and returns its
// error, which is a *PanicError if it panicked. The middleware must not return before next. Its error is the outcome of the attempt.
type Middleware func(ctx context.Context, run Run, next func(context.Context) error) error

// Use adds middleware to all jobs of the app. The first is the outermost. Call it before Work.
func (a *App) Use(middleware ...Middleware) { a.middleware = append(a.middleware, middleware...) }

// NewApp returns an app without jobs. Its name has up to 60 lowercase letters, digits and hyphens.
func NewApp(client *Client, name string) *App {
	return &App{
		client: client, name: name, executors: map[string]func(Run, envelope) (encodedResult, error){},
		schedules: map[string]NewTask{}, settings: map[string]JobOptions{}, lastCalls: map[string]*turn{},
	}
}
