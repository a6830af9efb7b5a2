package xcron

import (
	"context"
	"net/http/httptrace"
	"sync"
	"time"
)

// A resolver waits 5 s for a silent name server before it asks the next (resolv.conf(5)).
const lookupTimeout = 10 * time.Second

// withRequestTimeout cancels the context of one request after limit. A name lookup has its own timeout, and limit starts after it.
func withRequestTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	timer := time.AfterFunc(limit, cancel)
	var mutex sync.Mutex
	var isResolving, isResolved bool
	startLookup := func(httptrace.DNSStartInfo) {
		mutex.Lock()
		defer mutex.Unlock()
		if !isResolved {
			isResolving = true
			timer.Reset(lookupTimeout)
		}
	}
	endLookup := func() {
		mutex.Lock()
		defer mutex.Unlock()
		if isResolving {
			timer.Reset(limit)
		}
		isResolving, isResolved = false, true
	}
	trace := &httptrace.ClientTrace{
		DNSStart: startLookup,
		DNSDone:  func(httptrace.DNSDoneInfo) { endLookup() },
		// A request takes any connection that becomes idle, even during its lookup.
		GotConn: func(httptrace.GotConnInfo) { endLookup() },
	}
	return httptrace.WithClientTrace(ctx, trace), func() {
		timer.Stop()
		cancel()
	}
}
