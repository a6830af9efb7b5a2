package xcron

import (
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
)

func TestHungHandlerKeepsNoFinishedJobInMemory(t *testing.T) {
	var isCancelled, isCollected atomic.Bool
	var started atomic.Int64
	finish, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	startWorker(t, nodes.URL, Worker{Name: "retaining", Concurrency: 2, Handler: func(run Run) error {
		started.Add(1)
		if strings.HasSuffix(run.Path, "hang") {
			<-run.Context().Done()
			isCancelled.Store(true)
			<-release
			return nil
		}
		marker := new([64]string)
		runtime.SetFinalizer(marker, func(*[64]string) { isCollected.Store(true) })
		run.Header["Marker"] = marker[:]
		<-finish
		return nil
	}})
	other := enqueue("xcron://retaining/finish", NewTask{Timeout: "3s"})
	until(t, func() bool { return started.Load() == 1 })
	hung := enqueue("xcron://retaining/hang", NewTask{Timeout: "3s"})
	// A run is running once a heartbeat has listed it, and that heartbeat lists the older job too.
	waitForLastRun(t, hung, "running")
	must(nodes.Cancel(ctx, hung.ID))
	until(t, isCancelled.Load)
	close(finish)
	waitForLastRun(t, other, "succeeded")
	until(t, func() bool { runtime.GC(); return isCollected.Load() })
}
