package xcron

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"strings"
	"testing"
	"time"
)

var distant = NewTask{Schedule: distantCron}

func runsAfter(names ...string) NewTask { return NewTask{After: names} }

// defineApp defines a job for each task. That of an empty task has no schedule.
func defineApp(client *Client, name string, tasks map[string]NewTask) *App {
	app := NewApp(client, name)
	for job, task := range tasks {
		defined := Define(app, job, func(context.Context, *Job[None]) error { return nil }, nil)
		if task.Schedule != "" || task.After != nil {
			defined.DefineSchedule(None{}, task)
		}
	}
	return app
}

func contains(t *testing.T, found any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(found), want) {
		t.Fatalf("got %v, want it to contain %q", found, want)
	}
}

func listKeys(filter Filter) (keys []string) {
	must(0, nodes.List(ctx, filter, func(task Task) error { keys = append(keys, task.Key); return nil }))
	return keys
}

// logOf returns what the action logs.
func logOf(action func()) string {
	var output bytes.Buffer
	previous := log.Writer()
	log.SetOutput(&output)
	action()
	log.SetOutput(previous)
	return output.String()
}

func TestRunChainRunsTheLaterStepsAndNamesThoseLeftOut(t *testing.T) {
	fetch := yearly
	fetch.Key = "fetch"
	must(nodes.Create(ctx, fetch))
	for _, key := range []string{"parse", "archive"} {
		must(nodes.Create(ctx, NewTask{Key: key, After: []string{"fetch"}, Callback: yearly.Callback}))
	}
	must(nodes.Pause(ctx, "key:archive"))
	warnings := strings.Join(must(nodes.RunChain(ctx, "key:fetch")).Warnings, "\n")
	equal(t, []bool{strings.Contains(warnings, "archive"), strings.Contains(warnings, "paused")}, []bool{true, true})
	equal(t, must(nodes.Get(ctx, "key:parse")).RunCount == 1, true)
}

func TestGetAndPutKeepAfter(t *testing.T) {
	dump := yearly
	dump.Key, dump.Timezone, dump.Jitter, dump.Except = "dump", "Asia/Tokyo", "5m", []string{"2099-12-24"}
	must(nodes.Create(ctx, dump))
	must(nodes.Create(ctx, NewTask{Key: "upload", After: []string{"dump"}, Callback: yearly.Callback}))
	task := must(nodes.Get(ctx, "key:upload"))
	equal(t, []any{task.Schedule, task.After}, []any{"@after", []string{"dump"}})
	_, result, err := nodes.Put(ctx, "upload", task.NewTask)
	equal(t, must(result, err), "unchanged")
	task = must(nodes.Update(ctx, task.ID, Changes{"after": nil, "schedule": distantCron}))
	equal(t, task.Warnings, []string{`the task no longer runs after "dump"`})
}

func TestRunNamesItsUpstreamRun(t *testing.T) {
	startApp(t, defineApp(nodes, "chain", map[string]NewTask{"load": runsAfter("pull"), "pull": {Schedule: "@every 1s"}}))
	defer func() { must(NewApp(nodes, "chain").Sync(ctx, &SyncOptions{Prune: true})) }()
	var load, pull Execution
	until(t, func() bool {
		err := nodes.Executions(ctx, "key:chain:load", func(run Execution) error {
			if run.State == "succeeded" {
				load = run
			}
			return nil
		})
		return err == nil && load.ID != ""
	})
	must(0, nodes.Call(ctx, "GET", "/v1/executions/"+load.Upstream[0].ExecutionID, nil, &pull, true))
	equal(t, load.Upstream, []UpstreamRun{{"chain:pull", "succeeded", pull.ID, pull.TaskID, pull.Run}})
	equal(t, load.ScheduledAt, pull.ScheduledAt)
	equal(t, load.ReleasedAt.Before(*pull.EndedAt), false)
}

func TestSyncRegistersUpstreamJobsFirstAndPrunesThemLast(t *testing.T) {
	app := defineApp(nodes, "ordered", map[string]NewTask{
		"a": {Schedule: distantCron, After: []string{"ordered:b"}}, "b": runsAfter("c"), "c": distant,
	})
	all := func(result string) map[string]string {
		return map[string]string{"ordered:a": result, "ordered:b": result, "ordered:c": result}
	}
	equal(t, must(app.Sync(ctx, nil)), all("created"))
	equal(t, must(app.Sync(ctx, nil)), all("unchanged"))
	equal(t, must(nodes.Get(ctx, "key:ordered:a")).Schedule, distantCron)
	equal(t, must(nodes.Get(ctx, "key:ordered:b")).After, []string{"ordered:c"})
	logged := logOf(func() { equal(t, must(NewApp(nodes, "ordered").Sync(ctx, &SyncOptions{Prune: true})), all("pruned")) })
	equal(t, strings.Contains(logged, "ordered:"), false)
}

func TestSyncLogsWarnings(t *testing.T) {
	must(defineApp(nodes, "source", map[string]NewTask{"extract": distant}).Sync(ctx, nil))
	must(nodes.Pause(ctx, "key:source:extract"))
	logged := logOf(func() {
		must(defineApp(nodes, "sink", map[string]NewTask{"load": runsAfter("source:extract")}).Sync(ctx, nil))
		must(NewApp(nodes, "source").Sync(ctx, &SyncOptions{Prune: true}))
	})
	contains(t, logged, `xcron: sink:load: "source:extract" is paused`)
	contains(t, logged, `xcron: source:extract: these tasks run after "source:extract"`)
}

func TestScheduleRejectsWrongAfter(t *testing.T) {
	for want, task := range map[string]NewTask{
		"the job load cannot run after itself": runsAfter("load"),
		"the job load inherits Timezone":       {After: []string{"extract"}, Timezone: "Asia/Tokyo"},
	} {
		contains(t, catchPanic(func() error { defineApp(nodes, "wrong", map[string]NewTask{"load": task}); return nil }), want)
	}
}

func TestWrongLinksAreRejectedBeforeAnythingIsWritten(t *testing.T) {
	for want, tasks := range map[string]map[string]NewTask{
		"b runs after c, but the app wrong has no such job":      {"a": distant, "b": runsAfter("c")},
		"b runs after c, which has no schedule":                  {"a": distant, "b": runsAfter("c"), "c": {}},
		"a cycle: wrong:b runs after wrong:b":                    {"a": distant, "b": runsAfter("wrong:b")},
		"a cycle: wrong:b runs after wrong:c runs after wrong:b": {"a": runsAfter("b"), "b": runsAfter("c"), "c": runsAfter("b")},
		`"other:missing"`: {"a": runsAfter("other:missing")},
	} {
		app := defineApp(nodes, "wrong", tasks)
		_, err := app.Sync(ctx, nil)
		contains(t, err, want)
		contains(t, app.Work(ctx, nil), want)
	}
	equal(t, len(listKeys(Filter{Tag: "app:wrong"})), 0)
}

func TestWorkerStartsAlthoughItsChainHasEnded(t *testing.T) {
	past := time.Now().Add(-time.Hour)
	tasks := map[string]NewTask{"a": {Schedule: distantCron, EndsAt: &past}, "b": runsAfter("a"), "c": runsAfter("b")}
	reported, _ := startApp(t, defineApp(nodes, "ended-chain", tasks))
	for _, job := range []string{"a", "b", "c"} {
		contains(t, <-reported, "ended-chain:"+job+" is not registered")
	}
}

func TestWorkerStartsAlthoughAnUpstreamJobHasCompleted(t *testing.T) {
	once := NewTask{Schedule: "@every 1s", MaxRuns: 1}
	startApp(t, defineApp(nodes, "completed", map[string]NewTask{"a": once}))
	until(t, func() bool { return listKeys(Filter{Tag: "app:completed", State: "completed"}) != nil })
	reported, _ := startApp(t, defineApp(nodes, "completed", map[string]NewTask{"a": once, "b": runsAfter("a")}))
	contains(t, <-reported, "completed:b is not registered")
}

func TestChainIsRegisteredOnceTheQuotaHasRoom(t *testing.T) {
	client := &Client{URL: nodes.URL, Token: nodes.Token, Namespace: "chain"}
	setQuota := func(tasks int) {
		must(0, nodes.Call(ctx, "POST", "/v1/cluster/set-quota", Changes{"namespace": "chain", "tasks": tasks}, nil, false))
	}
	setQuota(1)
	must(client.Create(ctx, yearly))
	reported, _ := startApp(t, defineApp(client, "full", map[string]NewTask{"a": runsAfter("b"), "b": distant}))
	contains(t, <-reported, "full:b is not registered")
	contains(t, <-reported, "full:a is not registered")
	setQuota(3)
	until(t, func() bool { _, err := client.Get(ctx, "key:full:a"); return err == nil })
	equal(t, len(reported), 0)
}

func TestEnqueueLogsTheWarningsAboutItsCron(t *testing.T) {
	report := Define(NewApp(nodes, "monthly"), "report", func(context.Context, *Job[None]) error { return nil }, nil)
	defer func() { must(report.Cancel(ctx, "acme")) }()
	schedule := func(cron string) string {
		return logOf(func() { must(report.Enqueue(ctx, None{}, &EnqueueOptions{Key: "acme", Cron: cron})) })
	}
	equal(t, strings.Contains(schedule("0 19 1-7 * +3"), "monthly:"), false)
	contains(t, schedule("0 19 1-7 * 3"), "xcron: monthly:report:acme: the schedule runs on each of the listed days")
}
