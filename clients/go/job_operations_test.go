package xcron

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestJobTypeIsOperatedOnlyInItsNamespace(t *testing.T) {
	app := NewApp(nodes, "operated")
	mail, digest := Define[int](app, "mail", nil, nil), Define[int](app, "mail-digest", nil, nil)
	twin := Define[int](NewApp(&Client{URL: nodes.URL, Token: nodes.Token, Namespace: "staging"}, "operated"), "mail", nil, nil)
	for _, job := range []*JobType[int, None]{mail, digest, twin} {
		must(job.Enqueue(ctx, 1, &EnqueueOptions{Delay: time.Hour}))
	}
	must(mail.Enqueue(ctx, 2, nil))
	must(mail.Enqueue(ctx, 3, &EnqueueOptions{Key: "leap", Cron: "0 0 29 2 *"}))
	equal(t, []int{must(mail.CancelQueued(ctx)), must(mail.CancelQueued(ctx))}, []int{2, 0})
	until(t, func() bool { return must(mail.Counts(ctx)) == JobCounts{Scheduled: 1, Cancelled: 2} })
	equal(t, must(digest.Counts(ctx)), JobCounts{Scheduled: 1})
	equal(t, must(twin.Counts(ctx)), JobCounts{Scheduled: 1})
	equal(t, must(twin.CancelQueued(ctx)), 1)

	listPaused := func() (paused []string) {
		var listed struct {
			Items []struct {
				Namespace, Job string
				Paused         bool
			}
		}
		must(0, nodes.Call(ctx, "GET", "/v1/job-types?app=operated", nil, &listed, true))
		for _, item := range listed.Items {
			if item.Paused {
				paused = append(paused, item.Namespace+"/"+item.Job)
			}
		}
		return paused
	}
	must(0, mail.Pause(ctx))
	equal(t, listPaused(), []string{"/mail"})
	must(0, twin.Pause(ctx))
	must(0, mail.Resume(ctx))
	equal(t, listPaused(), []string{"staging/mail"})
	must(0, twin.Resume(ctx))
}

func TestCancelQueuedFollowsCursorAndReportsFailure(t *testing.T) {
	pages := map[string]string{
		"":  `{"done": 2, "failed": [], "next_cursor": "a"}`,
		"a": `{"done": 1, "failed": [{"error": {"code": "outcome_unknown", "detail": "no leader"}}], "next_cursor": null}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Cursor string }
		json.NewDecoder(r.Body).Decode(&body)
		io.WriteString(w, pages[body.Cursor])
	}))
	defer server.Close()
	app := NewApp(&Client{URL: server.URL}, "shop")
	mail := Define[int](app, "mail", nil, nil)
	cancelled, err := mail.CancelQueued(ctx)
	equal(t, []any{cancelled, IsCode(err, "outcome_unknown")}, []any{3, true})

	server.Close()
	defer app.Record()()
	equal(t, []any{must(mail.CancelQueued(ctx)), must(mail.Counts(ctx)), mail.Pause(ctx)}, []any{0, JobCounts{}, nil})
}
