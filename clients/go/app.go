package xcron

import "sync"

// App is a group of jobs that share workers. Once its jobs are defined, it is safe for concurrent use.
type App struct {
	client    *Client
	name      string
	executors map[string]func(Run, envelope) ([]byte, error) // By job name. Nil for a job without a handler.
	schedules map[string]NewTask                             // By task key.
	mutex     sync.Mutex
	lastCalls map[string]chan struct{} // By task key. The channel closes when the call has ended.
}

// NewApp returns an app without jobs. Its name has up to 60 lowercase letters, digits and hyphens.
func NewApp(client *Client, name string) *App {
	return &App{
		client: client, name: name, executors: map[string]func(Run, envelope) ([]byte, error){},
		schedules: map[string]NewTask{}, lastCalls: map[string]chan struct{}{},
	}
}
