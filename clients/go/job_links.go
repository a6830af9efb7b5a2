package xcron

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file handles NewTask.After in the schedule of a job. See docs/dependencies.md.

const inheritedSchedule = "@after"

// checkAfter checks what a schedule can show without the other jobs of its app.
func checkAfter(job string, task NewTask) error {
	if slices.Contains(task.After, job) {
		return fmt.Errorf("the job %s cannot run after itself", job)
	}
	// A node would ignore these fields.
	if task.Schedule == inheritedSchedule && (task.Timezone != "" || task.DST != "") {
		return fmt.Errorf("the job %s inherits Timezone and DST with its schedule: remove them, or give %[1]s a Schedule", job)
	}
	return nil
}

// orderedSchedules returns the tasks of the schedules, upstream tasks first, with task keys in After.
func (a *App) orderedSchedules() ([]NewTask, error) {
	tasks := slices.SortedFunc(maps.Values(a.schedules), func(a, b NewTask) int { return cmp.Compare(a.Key, b.Key) })
	for at, task := range tasks {
		var keys []string
		for _, name := range task.After {
			key, err := a.upstreamKey(name, strings.TrimPrefix(task.Key, a.name+":"))
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
		tasks[at].After = keys
	}
	return sortUpstreamFirst(tasks)
}

// upstreamKey resolves a name in the After of a job. A job name must belong to a job with a schedule. Only a node can check a task key.
func (a *App) upstreamKey(name, job string) (string, error) {
	if strings.Contains(name, ":") {
		return name, nil
	}
	key, subject := a.name+":"+name, fmt.Sprintf("the job %s runs after %s", job, name)
	if _, isDefined := a.executors[name]; !isDefined {
		return "", fmt.Errorf("%s, but the app %s has no such job: if another program registers it, write its key, such as %s", subject, a.name, key)
	}
	if _, recurs := a.schedules[key]; !recurs {
		return "", fmt.Errorf("%s, which has no schedule: give %s one, or let its handler enqueue %s", subject, name, job)
	}
	return key, nil
}

// sortUpstreamFirst moves upstream tasks before their dependent tasks, and otherwise keeps the order. It fails if they form a cycle.
func sortUpstreamFirst(tasks []NewTask) (sorted []NewTask, err error) {
	unsorted := map[string]NewTask{}
	for _, task := range tasks {
		unsorted[task.Key] = task
	}
	var visit func(key string, path []string) error
	visit = func(key string, path []string) error {
		task, isUnsorted := unsorted[key]
		if !isUnsorted {
			return nil
		}
		if at := slices.Index(path, key); at >= 0 {
			return fmt.Errorf("the jobs form a cycle: %s", strings.Join(append(path[at:], key), " runs after "))
		}
		for _, upstream := range task.After {
			if err := visit(upstream, append(path, key)); err != nil {
				return err
			}
		}
		delete(unsorted, key)
		sorted = append(sorted, task)
		return nil
	}
	for _, task := range tasks {
		if err := visit(task.Key, nil); err != nil {
			return nil, err
		}
	}
	return sorted, nil
}

// isRefusedForUpstream reports whether err may only mean that one of the unavailable tasks does not exist or has finished.
func isRefusedForUpstream(err error, task NewTask, unavailable map[string]bool) bool {
	for _, key := range task.After {
		if unavailable[key] {
			return IsCode(err, "schedule_refused")
		}
	}
	return false
}
