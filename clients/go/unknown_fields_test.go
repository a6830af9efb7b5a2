package xcron

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const newerTask = `{"id":"7","state":"scheduled","health":"healthy","backfills":[],"failed_runs":2,"last_run":{"cost":1},
	"schedule":"@daily","variables":"off","alert_after":null,"unset":null,"budget":{"cents":123456789012345678},
	"callback":{"url":"http://a.example/?a&b","body":{"n":123456789012345678},"proxy":"<eu>"},
	"retry":{"attempts":2,"curve":"linear"},"on_failure":{"url":null,"quiet":null}}`

// connectToNewerNode returns a client whose node responds with newerTask, and the body of the latest write.
func connectToNewerNode(t *testing.T) (*Client, func() string) {
	bodies := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "PUT" || r.Method == "POST" {
			bodies <- string(must(io.ReadAll(r.Body)))
		}
		if r.Method == "GET" && strings.HasSuffix(r.URL.Path, "/tasks") {
			io.WriteString(w, `{"items":[`+newerTask+`]}`)
		} else {
			io.WriteString(w, newerTask)
		}
	}))
	t.Cleanup(server.Close)
	return &Client{URL: server.URL}, func() string { return <-bodies }
}

func put(client *Client, task NewTask) Task {
	stored, _, err := client.Put(ctx, "k", task)
	return must(stored, err)
}

func TestUnknownFieldsAreSentBack(t *testing.T) {
	client, sent := connectToNewerNode(t)
	read := []Task{must(client.Get(ctx, "7")), must(client.Update(ctx, "7", Changes{})), put(client, yearly)}
	sent()
	must(0, client.List(ctx, Filter{}, func(task Task) error { read = append(read, task); return nil }))
	want := `{"budget":{"cents":123456789012345678},` +
		`"callback":{"body":{"n":123456789012345678},"proxy":"<eu>","url":"http://a.example/?a&b"},` +
		`"on_failure":{"quiet":null,"url":null},"retry":{"attempts":5,"curve":"linear"},"schedule":"@daily","variables":"off"}`
	equal(t, len(read), 4)
	for _, task := range read {
		equal(t, task.FailedRuns, 2)
		equal(t, *task.Retry == Retry{2, "", ""}, true)
		task.Retry = &Retry{Attempts: 5}
		put(client, task.NewTask)
		equal(t, sent(), want)
		must(client.Create(ctx, task.NewTask))
		equal(t, sent(), want)
	}
}

func TestRemovedObjectLosesItsUnknownFields(t *testing.T) {
	client, sent := connectToNewerNode(t)
	task := must(client.Get(ctx, "7"))
	task.Retry = nil
	put(client, task.NewTask)
	equal(t, strings.Contains(sent(), "retry"), false)
}

func TestTaskWithoutNewFieldsSendsOnlyItsOwnFields(t *testing.T) {
	client, sent := connectToNewerNode(t)
	put(client, NewTask{Schedule: "@daily", Name: "<a>", Callback: Callback{URL: "xcron://a/", Body: json.RawMessage(`{"b":1.0,"a":"&"}`)}})
	equal(t, sent(), `{"schedule":"@daily","callback":{"url":"xcron://a/","body":{"b":1.0,"a":"&"}},"name":"<a>"}`)
}

func TestStructThatEmbedsTaskKeepsItsOwnFields(t *testing.T) {
	var own struct {
		Task
		Health string `json:"health"`
	}
	must(0, json.Unmarshal([]byte(newerTask), &own))
	equal(t, []string{own.ID, own.Health}, []string{"7", "healthy"})
	contains(t, string(must(json.Marshal(own))), `"health":"healthy"`)
}

func TestVariablesAndAlertAfterSurviveGetAndPut(t *testing.T) {
	url := "http://127.0.0.1:9/report?day=${run.date-1d}"
	must(nodes.Create(ctx, NewTask{Key: "dated", Schedule: distantCron, Callback: Callback{URL: url}, Variables: "url", AlertAfter: 3}))
	read := must(nodes.Get(ctx, "key:dated"))
	equal(t, read.UnknownFields == nil, true)
	task, result, err := nodes.Put(ctx, "dated", read.NewTask)
	equal(t, []any{err, result, task.Callback.URL, task.Variables, task.AlertAfter}, []any{nil, "unchanged", url, "url", 3})
}

func TestCopyKeepsALiteralVariable(t *testing.T) {
	task := NewTask{Schedule: distantCron, Callback: Callback{URL: "http://127.0.0.1:9/report?day=${run.date}"}}
	_, err := nodes.Create(ctx, task)
	equal(t, err != nil && strings.Contains(err.Error(), "would be sent literally"), true)
	task.Variables = "off"
	original := must(nodes.Create(ctx, task))
	equal(t, must(nodes.Create(ctx, original.NewTask)).Variables, "off")
}

func TestScheduleOfJobTakesAlertAfter(t *testing.T) {
	// The unknown field stands for one that a newer node has.
	task := NewTask{Schedule: distantCron, AlertAfter: 4, UnknownFields: jsonObject{"description": json.RawMessage(`"Polls"`)}}
	must(defineApp(nodes, "tolerant", map[string]NewTask{"poll": task}).Sync(ctx, nil))
	stored := must(nodes.Get(ctx, "key:tolerant:poll"))
	equal(t, []any{stored.AlertAfter, stored.Description}, []any{4, "Polls"})
}
