// This program has the commands and behaviors that worker.ts describes.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"xcron"
)

func printEvent(event string, run xcron.Run) {
	line, _ := json.Marshal(map[string]any{"event": event, "id": run.ID, "attempt": run.Attempt, "path": run.Path})
	fmt.Println(string(line))
}

func hold(run xcron.Run) {
	cancelled := run.Context().Done()
	for {
		if _, err := os.Stat(fmt.Sprintf("%s-%d", run.ID, run.Attempt)); err == nil {
			return
		}
		select {
		case <-cancelled:
			printEvent("abort", run)
			cancelled = nil
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func work(run xcron.Run) error {
	for row := 1; run.Path == "/throw" && row <= 1000; row++ {
		fmt.Fprintln(run.LogWriter(), "row", row)
	}
	if run.Path == "/throw" || run.Path == "/hold" {
		run.Log(fmt.Sprintf("%s\nattempt %d", strings.Repeat("é", 1001), run.Attempt))
	}
	printEvent("start", run)
	switch run.Path {
	case "/crash":
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "/throw":
		return errors.New("the handler failed")
	case "/give-up":
		return xcron.NonRetryable(errors.New("the input is invalid"))
	case "/retry-after":
		return xcron.RetryAfter(10*time.Minute, nil)
	case "/hold":
		hold(run)
	}
	printEvent("end", run)
	return nil
}

func execute(command, url, name string) error {
	client := &xcron.Client{URL: url}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if command == "skip" {
		task, err := client.Get(ctx, "key:"+name)
		if err == nil {
			_, err = client.Skip(ctx, "key:"+name, *task.NextAt)
		}
		return err
	}
	concurrency, err := strconv.Atoi(os.Args[4])
	if err != nil {
		return err
	}
	printEvent("launch", xcron.Run{})
	return client.Receive(ctx, name, concurrency, work)
}

func main() {
	if err := execute(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}
