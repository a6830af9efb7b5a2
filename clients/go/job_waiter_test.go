package xcron

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestManyResultsShareAFewPollsAndRetry(t *testing.T) {
	const count = 3000
	var requests, open atomic.Int64
	var awaited sync.Map
	var awaitedCount atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Jobs []struct{ ID string } }
		must(0, json.NewDecoder(r.Body).Decode(&body))
		if requests.Add(1) == 1 {
			w.WriteHeader(502)
			return
		}
		if open.Add(1) > 5 {
			t.Error("too many polls")
		}
		time.Sleep(time.Millisecond)
		open.Add(-1)
		var items []string
		for at, job := range body.Jobs {
			if _, isKnown := awaited.LoadOrStore(job.ID, true); !isKnown {
				awaitedCount.Add(1)
			}
			if awaitedCount.Load() == count {
				items = append(items, fmt.Sprintf(`{"index":%d,"outcome":"succeeded","result":%s}`, at, job.ID))
			}
		}
		fmt.Fprintf(w, `{"items":[%s]}`, strings.Join(items, ","))
	}))
	defer server.Close()
	client := &Client{URL: server.URL, TryTimeout: time.Minute}
	var calls sync.WaitGroup
	for id := range count {
		calls.Go(func() {
			if result, err := (&EnqueuedJob[int]{ID: fmt.Sprint(id), client: client}).Result(ctx); result != id || err != nil {
				t.Error(id, result, err)
			}
		})
	}
	calls.Wait()
}

func TestResultEndsForADeletedJobAWrongTokenOrItsContext(t *testing.T) {
	waiting, cancel := context.WithCancel(ctx)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		must(0, json.NewDecoder(r.Body).Decode(new(any)))
		switch r.Header.Get("Authorization") {
		case "Bearer wrong":
			w.WriteHeader(401)
		case "Bearer waiting":
			cancel()
			<-r.Context().Done()
		default:
			fmt.Fprint(w, `{"items":[{"index":0,"outcome":"not_found"}]}`)
		}
	}))
	defer server.Close()
	await := func(ctx context.Context, token string) error {
		_, err := (&EnqueuedJob[int]{ID: "1", client: &Client{URL: server.URL, Token: token}}).Result(ctx)
		return err
	}
	deleted := await(ctx, "")
	equal(t, IsCode(deleted, "task_not_found") && strings.Contains(deleted.Error(), "Retention"), true)
	equal(t, hasStatus(await(ctx, "wrong"), 401), true)
	equal(t, errors.Is(await(waiting, "waiting"), context.Canceled), true)
}
