package xcron

import (
	"regexp"
	"time"
)

var notificationType = regexp.MustCompile(`^(execution\.\w+|\w+\.changed|test)$`)

// Notification is the payload of a job that OnFailure or OnSuccess names with the URL xcron://APP/JOB. See docs/alerts.md.
type Notification struct {
	Type      string `json:"type"` // Such as "execution.failed" or "execution.succeeded".
	Task      Task   `json:"task"` // It has only the ID, namespace, key, name and tags.
	Execution struct {
		ID          string    `json:"id"`
		Run         int       `json:"run"`
		State       string    `json:"state"`
		ScheduledAt time.Time `json:"scheduled_at"`
		Attempts    int       `json:"attempts"`
	} `json:"execution"`
	Error struct {
		Type    string `json:"type"`
		Message string `json:"message"`
	} `json:"error"` // It is zero unless the handler has returned an error.
	Upstream struct {
		Key   string `json:"key"`
		Cause string `json:"cause"` // "failed", "missed" or "paused".
	} `json:"upstream"` // It is zero unless an upstream task has blocked the run.
	Retrying bool    `json:"retrying"` // The run has been failing or blocked for an hour, and has not ended.
	Reason   string  `json:"reason"`
	Response Attempt `json:"response"` // It has only the status and the excerpt, and is zero without a response.
	Text     string  `json:"text"`     // A message that is safe to show in a chat.

	From    time.Time `json:"from"`    // The first due time of "execution.skipped", which has no Execution.
	Through time.Time `json:"through"` // Its last due time.

	OccurredAt time.Time `json:"occurred_at"` // Retries can reorder notifications.
}
